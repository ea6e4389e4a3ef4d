"""Lesson 17's experiments: what a reader shows, whom it holds up, and who is in its way."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import matplotlib.pyplot as plt
import psycopg
import pytest
from psycopg.rows import dict_row

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.lab import Lab
from aurora_lab.course.places import find_places
from support import marks
from support.live.region import LocalRegion, eventually, start_local_region

LESSON = load_lesson(find_places().checks_path("17"))
SORTED = LESSON["17.1"]
MINE = "SELECT price, aurora_db_instance_identifier() FROM bids WHERE bidder = %s"
REACHED = """SELECT current_read_lsn FROM aurora_replica_status()
  WHERE server_id = aurora_db_instance_identifier()"""
LONG = 3.0
"""Seconds that the last instance puts off a change for a query, and no visitor waits for anything else."""


@pytest.fixture(scope="module")
def house() -> Iterator[Any]:
    """A cluster with two readers, and the auction house on it."""
    with start_local_region() as region, pytest.MonkeyPatch.context() as patch:
        for name, value in (region.environment() | {"PGUSER": "teacher", "PGDATABASE": "postgres"}).items():
            patch.setitem(os.environ, name, value)
        found = Lab(region.home, dict, None).cluster(region.create_cluster(3))  # type: ignore[arg-type]
        found.open_auction()
        yield found
        found.close_auction()
        assert not _groups(region)


def _groups(region: LocalRegion) -> list[str]:
    shown = region.rds.describe_db_parameter_groups()["DBParameterGroups"]
    return [item["DBParameterGroupName"] for item in shown if item["DBParameterGroupName"][:8] != "default."]


@marks.experiments
def test_a_page_that_waits_for_the_reader_shows_each_bid(
    house: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    about = house.about()
    reader = psycopg.connect(host=about["ReaderEndpoint"], autocommit=True)
    writer = psycopg.connect(host=about["Endpoint"], autocommit=True, row_factory=dict_row)

    def at_once(bidder: str, _position: int) -> list[Any]:
        return reader.execute(MINE, [bidder]).fetchall()

    def patient(bidder: str, position: int) -> list[Any]:
        until = time.monotonic() + 1.0
        while time.monotonic() < until:
            (reached,) = reader.execute(REACHED).fetchone() or (0,)
            if reached >= position:
                return at_once(bidder, position)
        return writer.execute(MINE, [bidder]).fetchall()

    def any_row(bidder: str, position: int) -> list[Any]:
        return at_once(bidder, position) or writer.execute(MINE, [bidder]).fetchall()

    with reader, writer:
        house.evening(at_once)
        house.evening(patient)
        house.evening(any_row)
    seen = [int(found) for found in re.findall(r"(\d+) of 30 bidders saw", capsys.readouterr().out)]
    assert seen[0] < 30
    assert seen[1] == 30
    assert 25 <= seen[2] < 30, "a row alone doesn't prove that the reader has the bid"


@marks.experiments
def test_an_experiment_that_hardly_shows_the_bug_is_repeated(
    house: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    about = house.about()
    reader = psycopg.connect(host=about["ReaderEndpoint"], autocommit=True)
    calls: list[str] = []

    def late(bidder: str, position: int) -> list[Any]:
        """On the first evening, it gets its turn only when the reader has caught up, as on a busy machine."""
        calls.append(bidder)
        if len(calls) <= 25:
            eventually(lambda: reader.execute(REACHED).fetchall()[0][0] >= position, "the reader has the bid")
        return reader.execute(MINE, [bidder]).fetchall()

    with reader:
        house.evening(late, "before")
    said = capsys.readouterr().out.split("This machine is busy")
    first, second = (int(re.findall(r"(\d+) of 30 bidders saw", each)[0]) for each in said)
    assert first >= 25 > second


@marks.experiments
def test_a_screen_on_a_reader_keeps_dead_rows(house: Any, capsys: pytest.CaptureFixture[str]) -> None:
    house.vacuum()
    house.screens()
    house.vacuum()
    before, after = re.findall(r"(\d+) are dead but not yet removable", capsys.readouterr().out)
    assert (int(before), int(after)) == (0, 5000)
    last = max(house.instances())
    with psycopg.connect(host=house.instances()[last]["Endpoint"]["Address"], autocommit=True) as there:
        ended = there.execute(
            "SELECT application_name, pg_terminate_backend(pid) FROM pg_stat_activity "
            "WHERE state = 'idle in transaction' AND backend_xmin IS NOT NULL"
        ).fetchall()
    assert ended == [("screen", True)]

    def removed() -> bool:
        house.vacuum()
        return " 0 are dead" in capsys.readouterr().out

    eventually(removed, "vacuum removes them")


@marks.experiments
def test_visitors_wait_for_a_report_unless_they_are_led_elsewhere(
    house: Any, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(plt, "show", plt.close)
    last, instances = max(house.instances()), house.instances()
    other = next(name for name in instances if name not in (last, house.writer()))
    waited = "SELECT max(seconds) FROM visits WHERE report = (SELECT max(id) FROM reports)"
    for name, waits in ((last, True), (other, False)):
        house.report(instances[name]["Endpoint"]["Address"])
        ((longest,),) = house.ask(waited)
        assert (longest > LONG / 2) is waits
        assert "canceling statement due to conflict with recovery" in capsys.readouterr().out
    setting = {"ParameterName": "max_standby_streaming_delay", "ParameterValue": "30000"}
    house.rds.modify_db_parameter_group(
        DBParameterGroupName=last, Parameters=[{**setting, "ApplyMethod": "immediate"}]
    )
    house.report(instances[other]["Endpoint"]["Address"])
    assert "The report is finished." in capsys.readouterr().out


@pytest.mark.parametrize("value", ["b e", "B, E", "eb", ["b", "e"], "b&e", "b and e"])
def test_letters_are_read_as_people_write_them(value: Any) -> None:
    assert SORTED.check(None, {"from_writer": value}).seen  # type: ignore[arg-type]


@pytest.mark.parametrize("value", ["both", "", 7])
def test_what_is_no_letter_is_said(value: Any) -> None:
    with pytest.raises(Mistake) as caught:
        SORTED.check(None, {"from_writer": value})  # type: ignore[arg-type]
    assert caught.value.name == "no-letters"


def hammer(answers: dict[str, list[Any]], *custom: str) -> Any:
    """The cluster, which answers a query by a word that's in it; with custom endpoints of these host names."""
    members = [{"DBInstanceIdentifier": "hammer-1", "IsClusterWriter": True}]
    about = {
        "DBClusterIdentifier": "hammer",
        "Status": "available",
        "DBClusterMembers": members,
        "Endpoint": "writer",
        "ReaderEndpoint": "reader",
    }
    return SimpleNamespace(
        cluster=lambda _name: about,
        instance=lambda _name: {"DBInstanceStatus": "available"},
        instances=lambda _name: {f"hammer-{number}": {} for number in (1, 2, 3)},
        endpoints=lambda _name: [
            {"Endpoint": host, "EndpointType": "CUSTOM", "CustomEndpointType": "READER"} for host in custom
        ],
        sql=lambda _at, query, *_values, **_how: next(
            rows for word, rows in answers.items() if word in query
        ),
    )


def mistake(exercise: str, region: Any) -> Mistake:
    with pytest.raises(Mistake) as caught:
        LESSON[exercise].check(region, {})
    return caught.value


def test_one_page_that_a_busy_machine_held_up_is_no_page_that_never_gives_up() -> None:
    pages = [(True, "hammer-2", 4.0), *24 * [(True, "hammer-2", 0.03)], *5 * [(True, "hammer-1", 0.3)]]
    assert "All 30" in LESSON["17.2"].check(hammer({"pages": pages}), {}).seen


def test_rows_that_do_not_say_who_answered_are_not_taken_for_a_readers() -> None:
    assert mistake("17.2", hammer({"pages": 30 * [(True, "100", 0.001)]})).name == "no-name"


def test_a_page_that_gives_up_too_soon_is_not_told_that_it_never_asks_a_reader() -> None:
    pages = [*10 * [(True, "hammer-2", 0.01)], *20 * [(True, "hammer-1", 0.01)]]
    assert "keep asking the reader" in LESSON["17.2"].explain_mistake(
        mistake("17.2", hammer({"pages": pages}))
    )


def test_a_page_that_asks_once_does_not_pass_because_the_readers_were_quick() -> None:
    pages = [*25 * [(True, "hammer-2", 0.01)], *5 * [(True, "hammer-1", 0.01)]]
    assert mistake("17.2", hammer({"pages": pages})).name == "no-wait"


def test_a_catalog_that_returns_nothing_is_asked_about_its_return() -> None:
    lots = [(lot,) for lot in range(10)]
    region = hammer({"rounds": lots, "bids": [(lot, "Ann") for (lot,) in lots], "pages": [("",)]})
    assert "still return" in mistake("17.3", region).explanation


def test_the_card_of_an_untouched_cell_does_not_say_whose_session_it_is() -> None:
    found = mistake("17.4", hammer({"pg_stat_activity": [("guide", False), ("screen", True)]}))
    card = f"{found.seen} {found.expected} {LESSON['17.4'].explain_mistake(found)}"
    assert found.name == "still-there"
    assert not re.search("hammer-3|screen", card)


@pytest.mark.parametrize(
    ("report", "custom", "named"),
    [
        (("reader", 24, 12, 0, 24), ["visitors"], "not-used"),
        (("visitors", 24, 0, 0, 0), ["visitors"], "no-answers"),
        (("visitors", 24, 0, 24, 24), ["visitors"], "the-writer-too"),
        (("hammer-3.example", 24, 24, 0, 24), [], "not-custom"),
    ],
)
def test_a_card_says_how_the_visitors_came(report: tuple[Any, ...], custom: list[str], named: str) -> None:
    assert mistake("17.5", hammer({"reports": [("canceled", *report)]}, *custom)).name == named


@pytest.mark.parametrize(
    ("ended", "delay", "named"),
    [("finished", "3000", "not-set"), ("conflict", "30", "canceled"), ("conflict", "30000", "too-early")],
)
def test_a_report_is_judged_with_the_delay_that_there_is(ended: str, delay: str, named: str) -> None:
    region = hammer({"reports": [(ended, "visitors", 24, 0, 0, 24)], "pg_settings": [(delay,)]})
    assert mistake("17.6", region).name == named

"""Tests lesson 17's auction scenario on a real region, and its checks on a fake one."""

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
from aurora_lab.course.scenarios.lesson_17 import AuctionScenario, opening_price
from support.course.lesson_sources import load_source
from support.live.region import LocalRegion, eventually, start_local_region

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("17"))
SORTED = LESSON["17.1"]
BIDS_SQL = "SELECT price, aurora_db_instance_identifier() FROM bids WHERE bidder = %s"
READ_LSN_SQL = """SELECT current_read_lsn FROM aurora_replica_status()
  WHERE server_id = aurora_db_instance_identifier()"""
STANDBY_DELAY_SECONDS = 3.0
"""The last instance delays replay for a query this long. Nothing else makes a visitor wait."""


@pytest.fixture(scope="module")
def auction() -> Iterator[AuctionScenario]:
    """The auction scenario on a cluster with two readers."""
    with start_local_region() as region, pytest.MonkeyPatch.context() as patch:
        for name, value in (region.environment() | {"PGUSER": "teacher", "PGDATABASE": "postgres"}).items():
            patch.setitem(os.environ, name, value)
        cluster = Lab(region.home, dict, None).cluster(region.create_cluster(3))  # type: ignore[arg-type]
        scenario = AuctionScenario(cluster)
        scenario.set_up()
        yield scenario
        scenario.tear_down()
        assert not _custom_parameter_groups(region)


def _custom_parameter_groups(region: LocalRegion) -> list[str]:
    groups = region.rds.describe_db_parameter_groups()["DBParameterGroups"]
    return [item["DBParameterGroupName"] for item in groups if item["DBParameterGroupName"][:8] != "default."]


@pytest.mark.slow
def test_only_page_that_waits_for_lsn_shows_every_bid(
    auction: AuctionScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    cluster = auction.cluster.describe()
    reader = psycopg.connect(host=cluster["ReaderEndpoint"], autocommit=True)
    writer = psycopg.connect(host=cluster["Endpoint"], autocommit=True, row_factory=dict_row)

    def at_once(bidder: str, _position: int) -> list[Any]:
        return reader.execute(BIDS_SQL, [bidder]).fetchall()

    def wait_for_lsn(bidder: str, position: int) -> list[Any]:
        until = time.monotonic() + 1.0
        while time.monotonic() < until:
            (reached,) = reader.execute(READ_LSN_SQL).fetchone() or (0,)
            if reached >= position:
                return at_once(bidder, position)
        return writer.execute(BIDS_SQL, [bidder]).fetchall()

    def wait_for_exact_lsn(bidder: str, position: int) -> list[Any]:
        """Return the reader's rows only if it stops at `position`."""
        deadline = time.monotonic() + 0.2
        while time.monotonic() < deadline:
            if reader.execute(READ_LSN_SQL).fetchone() == (position,):
                return at_once(bidder, position)
            time.sleep(0.005)
        return []

    def any_row(bidder: str, position: int) -> list[Any]:
        return at_once(bidder, position) or writer.execute(BIDS_SQL, [bidder]).fetchall()

    with reader, writer:
        auction.take_bids(at_once)
        auction.take_bids(wait_for_lsn)
        auction.take_bids(any_row)
        auction.take_bids(wait_for_exact_lsn)
    seen = [int(count) for count in re.findall(r"(\d+) of 30 bidders saw", capsys.readouterr().out)]
    assert seen[0] < 30
    assert seen[1] == 30
    assert 25 <= seen[2] < 30, "a row alone doesn't prove that the reader has the bid"
    assert seen[3] < 15, "the reader moves past the position"


@pytest.mark.slow
def test_bidding_is_repeated_if_few_reads_are_stale(
    auction: AuctionScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    cluster = auction.cluster.describe()
    reader = psycopg.connect(host=cluster["ReaderEndpoint"], autocommit=True)
    calls: list[str] = []

    def late(bidder: str, position: int) -> list[Any]:
        """In the first round, run only after the reader has caught up, as on a busy machine."""
        calls.append(bidder)
        if len(calls) <= 25:
            eventually(
                lambda: reader.execute(READ_LSN_SQL).fetchall()[0][0] >= position, "the reader has the bid"
            )
        return reader.execute(BIDS_SQL, [bidder]).fetchall()

    with reader:
        auction.take_bids(late, "before")
    outputs = capsys.readouterr().out.split("This machine is busy")
    first, second = (int(re.findall(r"(\d+) of 30 bidders saw", each)[0]) for each in outputs)
    assert first >= 25 > second


@pytest.mark.slow
def test_idle_transaction_on_reader_keeps_vacuum_from_removing_rows(
    auction: AuctionScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    auction.update_and_vacuum()
    auction.start_idle_transactions()
    auction.update_and_vacuum()
    before, after = re.findall(r"(\d+) are dead but not yet removable", capsys.readouterr().out)
    assert (int(before), int(after)) == (0, 5000)
    last = max(auction.cluster.instances())
    with psycopg.connect(
        host=auction.cluster.instances()[last]["Endpoint"]["Address"], autocommit=True
    ) as session:
        ended = session.execute(
            "SELECT application_name, pg_terminate_backend(pid) FROM pg_stat_activity "
            "WHERE state = 'idle in transaction' AND backend_xmin IS NOT NULL"
        ).fetchall()
    assert ended == [("screen", True)]

    def removed() -> bool:
        auction.update_and_vacuum()
        return " 0 are dead" in capsys.readouterr().out

    eventually(removed, "vacuum removes the dead rows")


@pytest.mark.slow
def test_report_delays_only_its_reader_and_finishes_with_longer_delay(
    auction: AuctionScenario, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(plt, "show", plt.close)
    last, instances = max(auction.cluster.instances()), auction.cluster.instances()
    other = next(name for name in instances if name not in (last, auction.cluster.writer()))
    waited = "SELECT max(seconds) FROM visits WHERE report = (SELECT max(id) FROM reports)"
    for name, waits in ((last, True), (other, False)):
        auction.run_report_during_ddl(instances[name]["Endpoint"]["Address"])
        ((longest,),) = auction.cluster.query(waited)
        assert (longest > STANDBY_DELAY_SECONDS / 2) is waits
        assert "canceling statement due to conflict with recovery" in capsys.readouterr().out
    setting = {"ParameterName": "max_standby_streaming_delay", "ParameterValue": "30000"}
    auction.cluster.rds.modify_db_parameter_group(
        DBParameterGroupName=last, Parameters=[{**setting, "ApplyMethod": "immediate"}]
    )
    auction.run_report_during_ddl(instances[other]["Endpoint"]["Address"])
    assert "The report finished." in capsys.readouterr().out


@pytest.mark.parametrize("value", ["b e", "B, E", "eb", ["b", "e"], "b&e", "b and e"])
def test_letter_answer_is_accepted_in_any_format(value: Any) -> None:
    assert SORTED.check(None, {"from_writer": value}).seen  # type: ignore[arg-type]


@pytest.mark.parametrize("value", ["both", "", 7])
def test_non_letter_answer_fails_as_no_letters(value: Any) -> None:
    with pytest.raises(Mistake) as raised:
        SORTED.check(None, {"from_writer": value})  # type: ignore[arg-type]
    assert raised.value.name == "no-letters"


def fake_region(answers: dict[str, list[Any]], *custom: str) -> Any:
    """Return a fake region with `custom` endpoints. `answers` maps a fragment of a query to the query's rows."""
    members = [{"DBInstanceIdentifier": "hammer-1", "IsClusterWriter": True}]
    cluster = {
        "DBClusterIdentifier": "hammer",
        "Status": "available",
        "DBClusterMembers": members,
        "Endpoint": "writer",
        "ReaderEndpoint": "reader",
    }
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instance=lambda _name: {"DBInstanceStatus": "available"},
        instances=lambda _name: {f"hammer-{number}": {} for number in (1, 2, 3)},
        endpoints=lambda _name: [
            {"Endpoint": host, "EndpointType": "CUSTOM", "CustomEndpointType": "READER"} for host in custom
        ],
        sql=lambda _at, query, *_values, **_kwargs: next(
            rows for word, rows in answers.items() if word in query
        ),
    )


def raised_mistake(exercise: str, region: Any) -> Mistake:
    with pytest.raises(Mistake) as raised:
        LESSON[exercise].check(region, {})
    return raised.value


def test_page_check_tolerates_one_slow_page() -> None:
    pages = [(True, "hammer-2", 4.0), *24 * [(True, "hammer-2", 0.03)], *5 * [(True, "hammer-1", 0.3)]]
    assert "All 30" in LESSON["17.2"].check(fake_region({"pages": pages}), {}).seen


def test_pages_without_instance_name_fail_as_no_name() -> None:
    assert raised_mistake("17.2", fake_region({"pages": 30 * [(True, "100", 0.001)]})).name == "no-name"


def test_card_for_early_fallback_advises_polling_reader() -> None:
    pages = [*10 * [(True, "hammer-2", 0.01)], *20 * [(True, "hammer-1", 0.01)]]
    assert "keep polling the reader" in LESSON["17.2"].explain_mistake(
        raised_mistake("17.2", fake_region({"pages": pages}))
    )


def test_page_that_never_waits_fails_even_with_fast_readers() -> None:
    pages = [*25 * [(True, "hammer-2", 0.01)], *5 * [(True, "hammer-1", 0.01)]]
    assert raised_mistake("17.2", fake_region({"pages": pages})).name == "no-wait"


def region_with_bids(*differences: int) -> Any:
    """Return a fake region whose stored bids differ from each lot's opening price by these amounts."""
    bids = [(lot, opening_price(lot) + difference) for lot in range(10) for difference in differences]
    return fake_region({"rounds": [(lot,) for lot in range(10)], "bids": bids, "pages": [("",)]})


def test_empty_catalog_card_asks_about_return_value() -> None:
    assert "still return" in raised_mistake("17.3", region_with_bids(0, 10)).explanation


@pytest.mark.parametrize(
    ("differences", "mistake"), [((0, -10, 10), "taken"), ((10,), "refused"), ((0,), "constant")]
)
def test_bid_has_to_accept_exactly_the_higher_bids(differences: tuple[int, ...], mistake: str) -> None:
    assert raised_mistake("17.3", region_with_bids(*differences)).name == mistake


def test_card_for_unsolved_exercise_does_not_reveal_blocking_session() -> None:
    error = raised_mistake("17.4", fake_region({"pg_stat_activity": [("guide", False), ("screen", True)]}))
    card = f"{error.seen} {error.expected} {LESSON['17.4'].explain_mistake(error)}"
    assert error.name == "still-there"
    assert not re.search("hammer-3|screen", card)


@pytest.mark.parametrize(
    ("report", "custom", "expected"),
    [
        (("reader", 24, 12, 0, 24), ["visitors"], "not-used"),
        (("visitors", 24, 0, 0, 0), ["visitors"], "no-answers"),
        (("visitors", 24, 0, 24, 24), ["visitors"], "the-writer-too"),
        (("hammer-3.example", 24, 24, 0, 24), [], "not-custom"),
    ],
)
def test_visitor_check_identifies_each_wrong_endpoint(
    report: tuple[Any, ...], custom: list[str], expected: str
) -> None:
    assert raised_mistake("17.5", fake_region({"reports": [("canceled", *report)]}, *custom)).name == expected


@pytest.mark.parametrize(
    ("ended", "delay", "expected"),
    [("finished", "3000", "not-set"), ("conflict", "30", "canceled"), ("conflict", "30000", "too-early")],
)
def test_report_check_judges_by_actual_standby_delay(ended: str, delay: str, expected: str) -> None:
    region = fake_region({"reports": [(ended, "visitors", 24, 0, 0, 24)], "pg_settings": [(delay,)]})
    assert raised_mistake("17.6", region).name == expected


def test_headings_are_the_titles_of_the_cards() -> None:
    text = "\n".join(cell.source for cell in load_source("17").cells)
    headings = dict(re.findall(r"^### (17\.\d+) (.+)", text, re.MULTILINE))
    assert headings == {name: exercise.title for name, exercise in LESSON.exercises.items()}

"""Tests each adapter's own rules, around a check that passes or fails as the test says."""

from __future__ import annotations

from importlib import import_module
from types import SimpleNamespace

import pytest

from aurora_lab.compat import check_adapters as adapters
from aurora_lab.course.exercises import Mistake, Passed
from support.compat import load_exercise


def adapt(adapter, evidence, mistake="", region=None, **lesson):
    """Return the name of the mistake after `adapter`, or "" for a pass, and the evidence that the check got."""
    package = load_exercise("00.5").check.__module__.partition(".")[0]
    received = {}

    def check(_region, evidence):
        received.update(evidence)
        if mistake:
            raise Mistake(mistake, "Seen.", "Expected.")
        return Passed("Passed.")

    class Call(adapters.CheckCall):
        common = import_module(f"{package}.common")

    Call.lesson = SimpleNamespace(CLUSTER="shop", **lesson)
    try:
        assert adapter(Call(check, region, dict(evidence))).seen
    except Mistake as error:
        assert all((error.seen, error.expected))
        return error.name, received
    return "", received


@pytest.mark.parametrize(
    ("evidence", "name"),
    [({}, "new"), ({"old": 0}, "old"), ({"old": 1, "new": 0}, "new"), ({"old": None}, "new")],
)
def test_old_variable_is_used_only_if_it_is_the_only_one(evidence, name):
    assert adapters.variable_name(evidence, "new", "old") == name


@pytest.mark.parametrize(
    ("stories", "mistake"),
    [
        ({"planned": "administrator command", "killed": "fault: instance"}, ""),
        ({"planned": "a fault: instance 1"}, "same-incident"),
        ({"killed": "due to administrator command"}, "same-incident"),
        ({"killed": "the system is shutting down"}, "same-incident"),
    ],
)
def test_each_measurement_must_be_of_its_own_incident(stories, mistake):
    assert adapt(adapters.verify_measurements, {"stories": stories})[0] == mistake


@pytest.mark.parametrize(
    ("planned", "killed", "mistake"),
    [
        (0.5, 7, ""),
        (2.5, 12.5, ""),
        *((*pair, "other-number") for pair in ((0.4, 7), (2.6, 7), (1, 6.9), (1, 12.6))),
    ],
)
def test_downtime_may_differ_by_half_a_second_or_be_a_third_shorter(planned, killed, mistake):
    gates = {
        ("region", "planned"): SimpleNamespace(longest_gap=1, max_client_gap=2),
        ("region", "killed"): SimpleNamespace(longest_gap=10, max_client_gap=12),
    }
    evidence = {"longest": {"planned": planned, "killed": killed}}
    verdict = adapt(
        adapters.verify_measurements, evidence, "", "region", fetch_gate_payments=lambda *key: gates[key]
    )
    assert verdict[0] == mistake


HOURS = {"office": 79.5, "night batch": 27, "always 2": 48, "always 2.5": 60, "sleeps": 48, "shop": 26.5}


@pytest.mark.parametrize(
    ("hours", "mistake"),
    [(HOURS, ""), (HOURS | {"office": 80}, ""), (24, ""), (None, ""), (HOURS | {"shop": 25.9}, "other-area")],
)
def test_acu_hours_are_checked_only_if_they_are_a_table(hours, mistake):
    assert adapt(adapters.verify_acu_hours, {"hours": hours}, ABSOLUTE_TOLERANCE=0.5)[0] == mistake


@pytest.mark.parametrize(
    ("evidence", "is_old"),
    [({"REQUESTS": [1]}, True), ({"REQUESTS": [1], "REQUESTS_PER_ACU": 200}, False), ({}, False)],
)
def test_only_an_old_notebook_is_judged_by_the_smaller_workload(evidence, is_old):
    received = adapt(adapters.supply_smaller_workload, evidence, Workload=dict)[1]
    assert ("workload" in received) == is_old
    assert adapt(adapters.supply_smaller_workload, evidence) == (
        "",
        evidence,
    )  # older checks have no `Workload`


@pytest.mark.parametrize(
    ("has_sunday", "owners", "mistake", "expected"),
    [
        (False, [(1, "cy", 0), (2, "bo", 0)], "", ""),
        (False, [(1, "cy", 0)], "nobody-told", "nobody-told"),
        (False, [(1, "ann", 9), (3, "cy", 0)], "", "taken-away"),
        *(
            (False, [], name, "taken-away")
            for name in (
                "new-codes",
                "other-seats",
                "other-columns",
                "empty-seats",
                "other-letters",
                "nobody-told",
            )
        ),
        (False, [], "no-cluster", "no-cluster"),
        (True, [], "", ""),
    ],
)
def test_merge_without_the_table_sunday_must_keep_a_new_owner(has_sunday, owners, mistake, expected):
    tables = {
        ("region", "ireland", False): [("sunday" if has_sunday else None,)],
        ("region", "saturday", True): [(1, "ann", 0), (2, "bo", 0)],
        ("region", "ireland", True): owners,
    }
    lesson = {"query_cluster": lambda region, cluster, sql: tables[region, cluster, "from sales" in sql]}
    assert adapt(adapters.require_new_owners, {}, mistake, "region", **lesson)[0] == expected


@pytest.mark.parametrize(
    ("evidence", "trial"),
    [
        ({"happy": 5}, {"confirmed": 5}),
        ({"happy": 5, "trial": {"sold": 4}}, {"confirmed": 5, "sold": 4}),
        ({"happy": 5, "trial": {"confirmed": 3}}, {"confirmed": 3}),
        ({"happy": 5, "trial": 7}, 7),
        ({}, None),
    ],
)
def test_count_of_an_old_notebook_only_fills_a_gap_in_the_trial(evidence, trial):
    assert adapt(adapters.supply_confirmed_sales, evidence)[1].get("trial") == trial


def test_old_requirements_are_renamed_however_they_are_typed():
    decides = {"a": [" Sleeps  by itself"], "b": "rewind in place", "c": ["speaks MySQL", "x"], "d": "other"}
    evidence = {"can": {"outlives a Region": 1, "standby answers reads": 2, "other": 3}, "decides": decides}
    assert adapt(adapters.rename_requirements, evidence)[1] == {
        "can": {"survives a Region outage": 1, "readable standby": 2, "other": 3},
        "decides": decides | {"a": "scale to zero", "b": "in-place rewind"},
    }


@pytest.mark.parametrize(
    ("evidence", "mistake", "expected"),
    [
        *(({"SLOT_ALARM": {}}, name, "") for name in ("one-instance", "no-failover", "no-answer", "")),
        ({"SLOT_ALARM": {}}, "no-alarm", "no-alarm"),
        ({"SLOT_ALARM": {}, "SLOT_LAG": {}}, "no-failover", "no-failover"),
        ({}, "no-failover", "no-failover"),
    ],
)
def test_only_an_old_night_needs_no_failover(evidence, mistake, expected):
    assert adapt(adapters.allow_no_failover, evidence, mistake)[0] == expected


@pytest.mark.parametrize(
    ("resized", "mistake", "expected"),
    [
        ("AB", "writer-resized", ""),
        ("A", "writer-resized", "writer-resized"),
        ("AB", "too-small", "too-small"),
    ],
)
def test_resized_writer_is_accepted_only_if_the_reader_was_resized_too(resized, mistake, expected):
    region = SimpleNamespace(instances={"shop": {"a": "A", "b": "B"}}.get)

    def find_event_times(view, instance, message):
        return [1] * (view is region and instance in resized and "instance class" in message)

    assert (
        adapt(adapters.allow_both_resized, {}, mistake, region, find_event_times=find_event_times)[0]
        == expected
    )


@pytest.mark.parametrize(
    ("clients", "mistake", "expected"),
    [
        ([("tills",)], "other-connection", "still-open"),
        ([("website",)], "other-connection", "other-connection"),
        ([("tills",)], "no-program", "no-program"),
    ],
)
def test_connection_under_the_old_name_counts_as_the_culprits(clients, mistake, expected):
    region = SimpleNamespace(sql=lambda instance, sql: {"shop-1": clients}[instance] if sql else [])
    verdict = adapt(adapters.rename_tills, {"culprit": " Tills"}, mistake, region, WRITER="shop-1")
    assert verdict == (expected, {"culprit": "kiosks"})


@pytest.mark.parametrize("kept", [None, 5, [(3, 3, 1)]])
def test_other_lists_of_candidates_keep_their_mistake(kept):
    assert adapt(adapters.allow_nine_candidates, {"kept": kept}, "other-list")[0] == "other-list"


@pytest.mark.parametrize(
    ("instances", "mistake", "expected"),
    [
        (["webshop-1"], "no-cluster", ""),
        (["webshop-1"], "no-drill", ""),
        (["webshop-1"], "lost-orders", "lost-orders"),
        ([], "no-drill", "no-drill"),
    ],
)
def test_drill_on_webshop_replaces_only_a_missing_one(monkeypatch, instances, mistake, expected):
    region = SimpleNamespace(instances={"webshop": instances}.get)
    package = load_exercise("00.5").check.__module__.partition(".")[0]

    def verify_drill(view, _command, table, first_number):
        return Passed("Survived." * ((view, table, first_number) == (region, "orders", 1)))

    monkeypatch.setattr(import_module(f"{package}.common"), "verify_drill", verify_drill)
    assert adapt(adapters.allow_drill_on_webshop, {}, mistake, region)[0] == expected

"""Tests how lesson 16 starts incidents, deploys a learner's function and cleans up. Its programs get no threads."""

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_16
from aurora_lab.course.scenarios.lesson_16 import PizzeriaScenario
from aurora_lab.course.scenarios.pizzeria_incidents import choose_culprit
from aurora_lab.course.scenarios.pizzeria_programs import Program
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.fakes.script import in_turn

pytestmark = pytest.mark.extended

GROUP = {"DBClusterParameterGroupName": "pizza-logical"}
TOPIC = "arn:aws:sns:eu-west-1:123456789012:on-call"
BLOCKER = choose_culprit(2, 16)


@pytest.fixture
def programs(fakes):
    """The programs that have been started."""
    started = []

    def start(program):
        started.append(program)
        program.process_ids.append(len(started))

    fakes.patch(Program, "start", start)
    fakes.patch(Program, "is_alive", lambda program: program in started and not program.stop_event.is_set())
    fakes.patch_imports(
        lesson_16,
        running_programs=lambda name: [item for item in started if item.is_alive() and name == "shop"],
    )
    return started


@pytest.fixture
def pizzeria(fakes, programs):  # noqa: ARG001 - it keeps threads from starting
    fakes.db.expect("lab.password", "role", "orders", "incidents", "pg_replication_slots", "pg_stat_activity")
    for instance in fakes.instances.values():
        instance["PerformanceInsightsEnabled"] = True
    fakes.db.answers["state = 'idle in transaction'"] = [(True,)]
    fakes.aws.answers |= {
        "describe_db_cluster_parameter_groups": {"DBClusterParameterGroups": []},
    }
    fakes.aws.answers["create_topic"] = {"TopicArn": TOPIC}
    fakes.aws.answers |= {
        "create_queue": {"QueueUrl": "queue-url"},
        "get_queue_attributes": lambda QueueUrl, AttributeNames: {
            "Attributes": dict.fromkeys(AttributeNames, f"arn of {QueueUrl}")
        },
    }
    return PizzeriaScenario(fakes.cluster)


def test_set_up_makes_the_first_instance_the_writer_and_monitors_all(fakes, pizzeria, programs):
    fakes.aws.expect("modify_db_instance")
    fakes.writers["shop"] = "shop-2"
    del fakes.instances["shop-2"]["PerformanceInsightsEnabled"]
    pizzeria.set_up()
    assert fakes.changes == [
        ("failover_db_cluster", {"DBClusterIdentifier": "shop", "TargetDBInstanceIdentifier": "shop-1"}),
        (
            "modify_db_instance",
            {"DBInstanceIdentifier": "shop-2", "EnablePerformanceInsights": True, "ApplyImmediately": True},
        ),
    ]
    assert (fakes.printed(), len(programs)) == (["The pizzeria is open: 6 tills are selling."], 10)


def test_incident_without_its_function_starts_nothing(fakes, pizzeria):
    pizzeria.start_incident(3, 16)
    assert fakes.printed()[0].startswith("Incident 3 needs a function")
    assert fakes.db.statements == []


def test_incident_whose_transaction_never_opens_says_so(fakes, pizzeria):
    fakes.db.answers["state = 'idle in transaction'"] = [(False,)]
    with pytest.raises(
        StillWaitingError, match=r"^The program accountant hasn't opened its transaction yet\. Run this"
    ):
        pizzeria.start_incident(5, 16)
    assert round(fakes.clock.now) == 15


@pytest.mark.parametrize(
    ("has_timeout", "ends_at", "lines", "ended_by"),
    [
        (False, 99, [f"No short timeout is set for {BLOCKER}, so nothing ends it. The phone rings."], ()),
        (
            True,
            3,
            ["After 3 seconds, the tills are selling again. PostgreSQL reports:", "timeout"],
            ("timeout",),
        ),
        (True, 99, ["After 10 seconds, the tills are still waiting. The phone rings."], ("",)),
    ],
)
def test_unattended_incident_ends_only_by_a_short_timeout(
    fakes, pizzeria, programs, *, has_timeout, ends_at, lines, ended_by
):
    def time_out():
        (blocker,) = (program for program in programs if program.program == BLOCKER)
        blocker.error = "timeout"
        blocker.stop_event.set()

    fakes.clock.at(ends_at, time_out)
    fakes.db.answers["pg_db_role_setting"] = lambda program: [(1,)] * (has_timeout and program == BLOCKER)
    pizzeria.start_unattended_incident(16)
    assert fakes.printed() == [
        f"{BLOCKER} has left its transaction open, and all the tills are blocked.",
        *lines,
    ]
    assert fakes.db.values("set ended_by") == [ended_by]
    assert fakes.db.find("reset all") == []


@pytest.mark.parametrize("has_reader", [True, False])
def test_failover_stops_the_programs_and_adds_a_reader_if_needed(fakes, pizzeria, programs, has_reader):
    pizzeria.set_up()
    if not has_reader:
        del fakes.instances["shop-2"]
    pizzeria.fail_over()
    assert fakes.printed()[-1] == "The writer is now shop-2."
    assert bool(fakes.aws.requests("create_db_instance")) is not has_reader
    ((terminated,),) = fakes.db.values("pg_terminate_backend")
    assert {program.program for program in programs} | {"migration", "warehouse"} < set(terminated)
    assert not any(program.is_alive() for program in programs)


@pytest.mark.parametrize(
    ("slots", "ages", "seconds"),
    [(["search"], [100_000], 0), ([], [100_000, 99_999], 0.5), ([], [100_000], 20.5)],
)
def test_autovacuum_is_awaited_only_once_the_abandoned_slot_is_gone(fakes, pizzeria, slots, ages, seconds):
    fakes.db.answers = {
        "pg_replication_slots": lambda name: [(1,)] * (name in slots),
        "datfrozenxid": in_turn(*([("pizza", age)] for age in ages)),
    }
    pizzeria.wait_for_autovacuum()
    assert (fakes.printed(), fakes.clock.now) == (["Waiting for autovacuum."] * (not slots), seconds)


@pytest.mark.parametrize(
    ("states", "shown", "seconds"), [(["ALARM"], "ALARM", 0), (["OK"], "OK", 18), ([], "missing", 0)]
)
def test_alarm_is_awaited_for_three_lab_minutes(fakes, pizzeria, states, shown, seconds):
    fakes.aws.answers["describe_alarms"] = lambda AlarmNames: {
        "MetricAlarms": [{"StateValue": state} for state in states if AlarmNames == ["slot-lag"]]
    }
    pizzeria.wait_for_alarm()
    assert (fakes.printed(), round(fakes.clock.now)) == ([f"The alarm slot-lag is {shown}."], seconds)


def save(session, _positions):
    session.execute("call save()")


@pytest.mark.parametrize(
    ("dry_run", "later", "lines", "seconds"),
    [
        (None, {"calls": 3}, ["scooters: the new version is in use."], 1),
        (None, {"calls": 2}, ["scooters: the new version isn't working. "], 16),
        (None, {"error": "deadlock"}, ["scooters: the new version isn't working. deadlock"], 1),
        (
            psycopg.errors.UndefinedTable("typo"),
            {},
            ["scooters: the old version keeps running, because the new one fails.", "UndefinedTable: typo"],
            0,
        ),
    ],
)
def test_deploy_tries_the_function_and_waits_for_three_calls(
    fakes, pizzeria, programs, *, dry_run, later, lines, seconds
):
    pizzeria.start_incident(4, 16, scooters=print)
    fakes.printed()
    fakes.db.answers["call save()"] = dry_run
    fakes.clock.at(9, lambda: [vars(program).update(later) for program in programs])
    pizzeria.deploy(till=save, scooters=save)
    assert fakes.printed() == [
        "No running program named till accepts a new version. Start the incident first.",
        *lines,
    ]
    assert [program.work.function for program in programs[:4]] == [print if dry_run else save] * 4
    assert round(fakes.clock.now) == 8 + seconds


@pytest.mark.parametrize("has_group", [True, False])
def test_tear_down_deletes_only_the_lessons_subscriptions_and_pager(fakes, pizzeria, has_group):
    fakes.aws.expect("delete_queue")
    fakes.aws.expect("subscribe", "delete_topic")
    fakes.aws.expect("delete_alarms")
    fakes.aws.expect("delete_event_subscription", "delete_db_cluster_parameter_group")
    subscriptions = {"pizza-events-2": TOPIC, "mine": TOPIC, "pizza-events": f"{TOPIC}-mine"}
    fakes.aws.answers |= {
        "describe_event_subscriptions": {
            "EventSubscriptionsList": [
                {"CustSubscriptionId": name, "SnsTopicArn": topic} for name, topic in subscriptions.items()
            ]
        },
        "describe_db_cluster_parameter_groups": {"DBClusterParameterGroups": [GROUP] * has_group},
    }
    pizzeria.set_up()
    fakes.clusters.clear()
    pizzeria.tear_down()
    assert fakes.aws.requests("delete_event_subscription") == [{"SubscriptionName": "pizza-events-2"}]
    pager = {"delete_db_cluster_parameter_group", "delete_alarms", "delete_topic", "delete_queue"}
    assert pager & {name for name, _ in fakes.changes} == (pager if has_group else set())


def test_rollbacks_restart_the_incident_and_map_all_earlier_process_ids(fakes, pizzeria, programs):
    pizzeria._after_rollback(pizzeria._describe_clients())
    assert programs == []
    pizzeria.start_incident(4, 7, scooters=print)
    for _ in range(2):
        clients = pizzeria._describe_clients()
        pizzeria._before_rollback()
        pizzeria._after_rollback(clients)
    programs[-1].stop_event.set()
    assert pizzeria._new_process_ids() == {
        old + offset: old + 26 for old in range(1, 13) for offset in (0, 13)
    }
    assert [values[:2] for values in fakes.db.values("into incidents")] == [(4, 7)] * 3
    assert (len(fakes.db.find("reset all")), fakes.clock.now) == (1, 10)


def test_slot_leak_reuses_the_group_of_an_earlier_run(fakes, pizzeria):
    fakes.aws.answers["describe_db_cluster_parameter_groups"] = {"DBClusterParameterGroups": [GROUP]}
    fakes.aws.expect("modify_db_cluster", "reboot_db_instance")
    fakes.db.expect("replication_slot", "loop", "generate_series", "checkpoint")
    fakes.db.answers["catalog_xmin"] = [("warehouse",)]
    pizzeria.start_incident(8, 16)
    assert "The phone rings:" in fakes.printed()

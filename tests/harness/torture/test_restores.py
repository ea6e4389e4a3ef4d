"""Tests the verdicts of the restore checks, for each kind of database."""

from datetime import UTC, datetime, timedelta
from itertools import chain, count

import psycopg
import pytest
from botocore.exceptions import ClientError

from aurora_lab.harness.torture import restores
from aurora_lab.harness.torture.history import History, HistoryPoint
from aurora_lab.harness.torture.restores import (
    BEFORE_NEW_BASE_BACKUP,
    FINAL_SNAPSHOT,
    POINT_IN_TIME,
    SNAPSHOT,
    STOPPED_SOURCE,
    RestoreCheck,
    ignore_error_code,
)
from aurora_lab.harness.torture.run import RESTORE_CHECK_CLASSES, TARGET_CLASSES
from support.fakes.aws import aws_error
from support.fakes.script import in_turn
from support.waiting import eventually

pytestmark = pytest.mark.extended

LONG_AGO = datetime(2020, 1, 1, tzinfo=UTC)
GONE = aws_error("DBClusterNotFoundFault")
CREATIONS = (
    "create_db_cluster_snapshot",
    "create_db_instance",
    "create_db_snapshot",
    "restore_db_cluster_from_snapshot",
    "restore_db_cluster_to_point_in_time",
    "restore_db_instance_from_db_snapshot",
    "restore_db_instance_to_point_in_time",
)
DELETIONS = {
    "aurora-mysql": {"delete_db_cluster", "delete_db_cluster_snapshot", "delete_db_instance"},
    "postgres": {"delete_db_instance", "delete_db_snapshot"},
    "dsql": {"delete_cluster"},
}


def write(history):
    number, newest = history.begin_write()
    history.acknowledge(number, "one", "1", newest)


class Source:
    """A database with three acknowledged writes. Its copy is slow to answer and to go away."""

    def __init__(self, aws, target):
        self.history = History()
        for _ in range(3):
            write(self.history)
        self.rows = [1, 2, 3]
        self.target = target
        self.target.read_rows = self._read_rows
        self.target.earliest_restorable_time = lambda: LONG_AGO
        self._aws = aws
        self._has_refused = False
        aws.expect(*CREATIONS, *chain(*DELETIONS.values()))
        self.script_copy("creating", "available", "available", "available", "deleting")
        self.script_snapshot("creating", "available")

    def script_snapshot(self, *statuses):
        self._aws.answers |= {
            "describe_db_snapshots": in_turn(*({"DBSnapshots": [{"Status": each}]} for each in statuses)),
            "describe_db_cluster_snapshots": in_turn(
                *({"DBClusterSnapshots": [{"Status": each}]} for each in statuses)
            ),
        }

    def script_copy(self, *statuses, then=(GONE,)):
        hosts = [(status, "" if status == "creating" else "copy.test") for status in statuses]
        clusters = [{"DBClusters": [{"Status": status, "Endpoint": host}]} for status, host in hosts]
        instances = [
            {"DBInstances": [{"DBInstanceStatus": status, "Endpoint": {"Address": host}}]}
            for status, host in hosts
        ]
        self._aws.answers |= {
            "describe_db_clusters": in_turn(*clusters, *then),
            "describe_db_instances": in_turn(*instances, *then),
        }

    def _read_rows(self, endpoint, table):
        assert (endpoint, table) == ("copy.test", "told_1")
        if not self._has_refused:
            self._has_refused = True
            raise self.target.client_errors[0]("starting up")
        return self.rows

    def start_check(self, kind):
        check_class = RESTORE_CHECK_CLASSES.get(self.target.engine, RestoreCheck)
        return check_class(self.target, self.history, "told_1", "seed", kind)


@pytest.fixture
def create_source(scripted, create_target, monkeypatch):
    monkeypatch.setattr(restores, "RETRY_DELAY_SECONDS", 0.001)
    monkeypatch.setattr(restores, "MAX_SAMPLE_INTERVAL_SECONDS", 0.001)
    return lambda engine: Source(scripted.aws, create_target(TARGET_CLASSES[engine]))


@pytest.mark.parametrize("loses_responses", [False, True])
@pytest.mark.parametrize("kind", [POINT_IN_TIME, STOPPED_SOURCE, FINAL_SNAPSHOT, SNAPSHOT])
@pytest.mark.parametrize("engine", ["aurora-mysql", "postgres"])
def test_copy_is_restored_judged_and_deleted_even_if_responses_are_lost(
    scripted, create_source, engine, kind, loses_responses
):
    source = create_source(engine)
    source.rows = [1, 3]
    for operation in (*CREATIONS, *DELETIONS[engine]) if loses_responses else ():
        done = GONE if operation.startswith("delete") else aws_error("DBClusterAlreadyExistsFault")
        scripted.aws.answers[operation] = in_turn(ConnectionResetError(), done)
    check = source.start_check(kind)
    assert check.finish() == [
        f"restored {check.title}: 1 writes acknowledged before the recovery target are missing, such as 2"
    ]
    assert {name for name, _ in scripted.aws.calls} > DELETIONS[engine]
    assert check.title.startswith("to " if kind == POINT_IN_TIME else f"from a {kind}")


@pytest.mark.parametrize(
    ("rows", "violations"),
    [
        ([1, 2, 3], []),
        ([1, 2, 3, 4], []),
        (
            [1, 2, 3, 4, 5],
            ["restored from a snapshot: 1 writes sent after the recovery target are present, such as 5"],
        ),
    ],
)
def test_snapshot_may_have_a_write_from_while_it_was_taken_but_no_later_one(
    scripted, create_source, rows, violations
):
    source = create_source("aurora-postgresql")
    source.rows = rows
    for operation in ("create_db_cluster_snapshot", "restore_db_cluster_from_snapshot"):
        scripted.aws.answers[operation] = lambda **_: write(source.history)
    assert source.start_check(SNAPSHOT).finish() == violations


@pytest.mark.parametrize(("earliest", "seconds"), [(0, [3]), (2, [3]), (3, range(6, 10**6))])
def test_restore_before_a_new_base_goes_to_the_last_restorable_point_before_it(
    scripted, create_source, earliest, seconds
):
    def next_point():
        points.append(HistoryPoint(LONG_AGO + timedelta(seconds=next(numbers)), 3, 3))
        return points[-1]

    numbers = count()
    points = []
    source = create_source("postgres")
    source.history.current_point = next_point
    source.target.earliest_restorable_time = lambda: LONG_AGO + timedelta(seconds=earliest)
    source.target.newest_base_backup_time = lambda: LONG_AGO.timestamp() + 4
    source.script_copy("available", then=[])
    scripted.aws.answers["delete_db_instance"] = GONE
    check = source.start_check(BEFORE_NEW_BASE_BACKUP)
    eventually(lambda: len(points) > 5, "the check has sampled points")
    assert scripted.changes == []
    assert check.finish() == []
    target_time = scripted.changes[0][1]["RestoreTime"]
    assert (target_time - LONG_AGO).seconds in seconds
    assert check.title == f"to {target_time:%H:%M:%S}.000 (before a new base)"


@pytest.mark.parametrize(("days", "missing"), [(-1, 0), (1, 1)])
def test_deleted_dsql_cluster_needs_only_the_writes_from_before_its_deletion(
    scripted, create_source, days, missing
):
    deleted_at = datetime.now(UTC).replace(microsecond=250_000) + timedelta(days=days)
    source = create_source("dsql")
    source.rows = [1, 2]
    source.target.identifier = "s" * 26
    copy = in_turn(
        *({"status": each, "endpoint": "copy.test"} for each in [*["ACTIVE"] * 3, "DELETING"]), GONE
    )
    scripted.aws.answers["get_cluster"] = lambda identifier, **_: (
        copy() if identifier == "copy" else {"deletionTime": deleted_at}
    )
    scripted.aws.answers["create_cluster"] = {"identifier": "copy"}
    check = source.start_check(STOPPED_SOURCE)
    assert (len(check.finish()), check.title) == (missing, "from a deleted source")
    target = {"timespec": {"seconds": int(deleted_at.timestamp()), "nanoseconds": 250_000_000}}
    (creation,) = scripted.aws.requests("create_cluster")
    assert creation["source"]["pointInTime"]["target"] == target
    assert scripted.aws.requests("delete_cluster") == [{"identifier": "copy"}]


@pytest.mark.parametrize("status", ["failed", "incompatible-restore"])
@pytest.mark.parametrize("failing", ["snapshot", "copy"])
def test_failed_snapshot_or_copy_is_a_violation_at_once(create_source, failing, status):
    source = create_source("aurora-postgresql")
    if failing == "copy":
        source.script_copy(status)
    else:
        source.script_snapshot(status)
    assert source.start_check(SNAPSHOT).finish() == [f"restored from a snapshot: its status is {status}"]


def test_stalled_restore_is_reported_with_its_last_error_and_cancelled(scripted, create_source):
    def stall(condition, _what):
        has_ended.append(condition)
        eventually(lambda: len(scripted.aws.requests("create_db_instance")) > 1, "the request is retried")
        raise TimeoutError("no progress")

    has_ended = []
    source = create_source("aurora-postgresql")
    source.target.wait_for = stall
    scripted.aws.answers["create_db_instance"] = psycopg.Error("no capacity")
    (violation,) = source.start_check(STOPPED_SOURCE).finish()
    eventually(has_ended[0], "the check's thread has ended")
    assert violation.startswith("restored from a stopped source: ")
    assert violation.endswith("no capacity")


def test_restore_may_start_during_the_faults(scripted, create_source):
    check = create_source("aurora-postgresql").start_check(STOPPED_SOURCE)
    for _ in range(100):
        check.maybe_start()
    eventually(lambda: scripted.changes, "the restore is requested")
    assert check.finish() == []


def test_only_the_expected_error_code_is_ignored():
    with pytest.raises(ClientError, match="InvalidDBClusterState"), ignore_error_code("NotFound"):
        raise aws_error("InvalidDBClusterStateFault")

"""Tests when incidents are skipped, what they inject, and that they undo it, on a scripted region."""

import random
from contextlib import contextmanager

import pytest

from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.drill import incidents
from aurora_lab.testing.drill.incidents import IncidentContext, UnsupportedIncidentError
from aurora_lab.testing.drill.positions import Point, Position, Target
from support.fakes.aws import aws_error
from support.fakes.clock import FakeClock
from support.fakes.lab_api import cluster_status, instance_status

INCIDENTS = {incident.name: incident for incident in incidents.INCIDENTS}
PASSWORD, SECRET, TOKEN = Login("app", "password"), Login("app", "", secret="arn"), Login("app", "")
TARGET = Target(Position(("a",), Point.BEFORE_COMMIT), ("a",), 1, all_kinds=[("a",), ("b",)])


class Recorder:
    """Adds what it does to the region's changes."""

    finds_transaction = True
    refused_writes = 0

    def __init__(self, changes):
        self._changes = changes

    def start_refusal_counter(self):
        return lambda: (self.refused_writes, 0)

    def terminate_sessions(self):
        self._changes.append(("terminate", {}))

    def interrupt_transaction(self, target):
        self._changes.append(("interrupt", {}))
        return target.position.point if self.finds_transaction else None, 0.0

    @contextmanager
    def withhold_commit_acks(self, _unacknowledged, seconds, target):
        self._changes.append(("withhold", (seconds, target)))
        yield
        self._changes.append(("release", {}))


@pytest.fixture
def clock(monkeypatch):
    return FakeClock(monkeypatch, incidents)


@pytest.fixture
def context(scripted, clock):
    """`shop-2` is the writer. A failover takes 5 seconds, and the old writer is back after 20."""

    def fail_over(TargetDBInstanceIdentifier, **_):
        (target,) = (item for item in instances if item["id"] == TargetDBInstanceIdentifier)
        writer.update(status="rebooting")
        clock.call_later(5, lambda: (writer.update(role="reader"), target.update(role="writer")))
        clock.call_later(20, lambda: writer.update(status="available"))

    writer = instance_status("shop-2", "writer", az="b")
    instances = [instance_status("shop-1", "reader"), writer, instance_status("shop-3", "reader")]
    scripted.lab.clusters = [cluster_status("shop", *instances, volume=None)]
    scripted.lab.expect("fault", "replica-lag", "expire-tokens")
    scripted.aws.listings["describe_db_clusters"] = [{"EngineVersion": "17.5", "DBClusterArn": "arn"}]
    scripted.aws.answers = {"failover_db_cluster": fail_over, "modify_db_cluster": {}}
    cluster = ProgramCluster(scripted.home, "shop", PASSWORD)
    return IncidentContext(cluster, Recorder(scripted.changes), random.Random(0))


def inject(name, context):
    with INCIDENTS[name].inject(context):
        pass


def steps(scripted):
    return [name for name, _ in scripted.changes]


@pytest.mark.parametrize(
    ("name", "login", "advice"),
    [
        ("token", PASSWORD, "--sign-in token"),
        ("token", SECRET, "--sign-in token"),
        ("password", PASSWORD, "--sign-in secret"),
        ("password", TOKEN, "--sign-in secret"),
    ],
)
def test_credential_incident_is_skipped_for_other_sign_in(scripted, context, name, login, advice):
    context.cluster.login = login
    assert advice in INCIDENTS[name].explain_skip(context.cluster)
    assert scripted.changes == []


@pytest.mark.parametrize(
    ("name", "login", "change"),
    [("token", TOKEN, "expire-tokens"), ("password", SECRET, "modify_db_cluster")],
)
def test_sessions_end_after_their_credentials_have_become_invalid(scripted, context, name, login, change):
    context.cluster.login = login
    inject(name, context)
    assert steps(scripted) == [change, "terminate"]
    assert name == "token" or scripted.aws.requests(change)[0]["RotateMasterUserPassword"]


@pytest.mark.parametrize(
    ("name", "faults"),
    [
        ("crash", ["instance shop-2 kill"]),
        ("old-names", ["dns shop keep", "dns shop undo"]),
        ("vanish", ["instance shop-2 vanish", "instance shop-2 undo"]),
        ("az", ["az b kill", "az b undo"]),
        ("reader", ["instance shop-1 kill", "instance shop-3 kill"]),
    ],
)
def test_fault_hits_its_target_and_is_undone_even_if_interrupted(scripted, context, name, faults):
    with pytest.raises(InterruptedError), INCIDENTS[name].inject(context):
        raise InterruptedError
    bodies = [body for route, body in scripted.changes if route == "fault"]
    assert ["{kind} {name} {action}".format(**body) for body in bodies] == faults


@pytest.mark.parametrize("reader_sessions", [0, 1])
def test_lag_is_restored_and_noted_only_if_program_uses_a_reader(scripted, context, reader_sessions):
    scripted.lab.answers["sql"] = lambda instance, **_: {"rows": [[reader_sessions * (instance == "shop-3")]]}
    inject("lag", context)
    assert bool(context.note) == bool(reader_sessions)
    assert [body["milliseconds"] for route, body in scripted.changes if route == "replica-lag"] == [5000, 20]


@pytest.mark.parametrize("name", [name for name, each in INCIDENTS.items() if each.lost_ack_injections])
def test_incident_can_strike_while_the_chosen_commit_is_withheld(scripted, context, name):
    context.cluster.login = TOKEN if name == "token" else SECRET
    vars(context).update(loses_acks=True, target=TARGET, write_interval=0.5)
    inject(name, context)
    names = steps(scripted)
    assert {"terminate", "fault"} & set(names[names.index("withhold") : names.index("release")])
    assert dict(scripted.changes)["withhold"] == (2.5, TARGET)


@pytest.mark.parametrize("name", [name for name, each in INCIDENTS.items() if each.lost_commit_injections])
def test_incident_can_strike_just_before_a_commit(scripted, context, name):
    vars(context).update(loses_commit=True, target=TARGET)
    inject(name, context)
    assert steps(scripted)[:2] in (
        ["interrupt"],
        ["interrupt", "fault"],
        ["interrupt", "failover_db_cluster"],
    )
    assert context.interrupted == Point.BEFORE_COMMIT


def test_cut_that_misses_its_position_ends_all_sessions(scripted, context):
    context.recorder.finds_transaction = False
    vars(context).update(loses_commit=True, target=TARGET)
    inject("cut", context)
    assert (steps(scripted), context.interrupted) == (["interrupt", "terminate"], None)


def test_cut_is_skipped_if_no_transaction_is_known(context):
    with pytest.raises(UnsupportedIncidentError, match="writes so rarely"):
        inject("cut", context)


def test_failover_lasts_until_a_reader_is_the_writer(context):
    inject("failover", context)
    assert "shop-2" in context.cluster.writer_and_readers()[1]


def test_dns_stays_stale_until_old_writer_is_back_as_a_reader(scripted, context):
    healthy = {}
    scripted.lab.answers["fault"] = lambda action, **_: healthy.update({action: context.cluster.is_healthy()})
    inject("old-names", context)
    assert (healthy["undo"], "shop-2" in context.cluster.writer_and_readers()[1]) == (True, True)


@pytest.mark.parametrize(("is_repeat", "refused", "seconds"), [(False, 1, 3), (True, 0, 3), (True, 1, 1)])
def test_repeat_of_stale_dns_ends_soon_after_a_refused_write(context, clock, is_repeat, refused, seconds):
    context.is_repeat = is_repeat
    context.recorder.refused_writes = refused
    inject("old-names", context)
    assert clock.now == 20 + seconds


@pytest.mark.parametrize("name", ["failover", "old-names", "reader", "lag"])
def test_incident_that_needs_a_reader_is_skipped_without_one(scripted, context, name):
    scripted.lab.clusters = [cluster_status("shop", instance_status("shop-1", "writer"))]
    assert "has no reader" in INCIDENTS[name].explain_skip(context.cluster)


def test_upgrade_reaches_the_newest_minor_version_and_is_skipped_without_one(scripted, context, clock):
    (cluster,) = scripted.aws.listings["describe_db_clusters"]
    targets = [
        {"EngineVersion": each, "IsMajorVersionUpgrade": each == "18.1"} for each in ("17.9", "17.10", "18.1")
    ]
    scripted.aws.listings["describe_db_engine_versions"] = [{"ValidUpgradeTarget": targets}]
    scripted.aws.answers["modify_db_cluster"] = lambda EngineVersion, **_: clock.call_later(
        150, lambda: cluster.update(EngineVersion=EngineVersion)
    )
    inject("upgrade", context)
    assert cluster["EngineVersion"] == "17.10"
    del targets[:2]
    assert "no newer minor version" in INCIDENTS["upgrade"].explain_skip(context.cluster)


def test_switchover_waits_for_green_and_afterwards_deletes_only_blue(scripted, context, clock):
    def switch_over(**_):
        assert deployment["Status"] == "AVAILABLE"
        clock.call_later(150, lambda: deployment.update(Status="SWITCHOVER_COMPLETED"))

    deployment = {"BlueGreenDeploymentIdentifier": "bgd-1", "Status": "PROVISIONING"}
    clock.at(150, lambda: deployment.update(Status="AVAILABLE"))
    scripted.aws.listings["describe_blue_green_deployments"] = [deployment]
    scripted.aws.answers["create_blue_green_deployment"] = {"BlueGreenDeployment": deployment}
    scripted.aws.answers["switchover_blue_green_deployment"] = switch_over
    blue = cluster_status("shop-old1", instance_status("shop-1-old1", "writer"), volume=None)
    scripted.lab.clusters.append(blue)
    with INCIDENTS["switchover"].inject(context):
        assert deployment["Status"] == "SWITCHOVER_COMPLETED"
        scripted.aws.expect("delete_blue_green_deployment", "delete_db_instance")
    assert scripted.aws.requests("delete_blue_green_deployment")
    assert scripted.aws.requests("delete_db_instance") == [{"DBInstanceIdentifier": "shop-1-old1"}]


def test_refused_deployment_skips_the_switchover_with_the_apis_reason(scripted, context):
    scripted.aws.answers["create_blue_green_deployment"] = aws_error("InvalidParameterValue", "No X.")
    with pytest.raises(UnsupportedIncidentError, match=r"^No X$"):
        inject("switchover", context)

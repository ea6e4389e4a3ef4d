"""Tests when incidents are skipped, what they inject, and that they undo it, on a mock of a cluster."""

from __future__ import annotations

import random
from unittest.mock import MagicMock, Mock, call

import pytest
from botocore.exceptions import ClientError

from aurora_lab.testing.cluster import Login
from aurora_lab.testing.drill import incidents
from aurora_lab.testing.drill.incidents import IncidentContext, UnsupportedIncidentError

INCIDENTS = {incident.name: incident for incident in incidents.INCIDENTS}
PASSWORD, SECRET, TOKEN = Login("app", "password"), Login("app", "", secret="arn"), Login("app", "")


@pytest.fixture
def lab_api(monkeypatch: pytest.MonkeyPatch) -> Mock:
    monkeypatch.setattr(incidents.client, "call_lab_api", mock := Mock())
    monkeypatch.setattr(incidents.client, "region_status", lambda _: {"replica_lag_ms": 20})
    return mock


@pytest.fixture
def cluster(lab_api: Mock, monkeypatch: pytest.MonkeyPatch) -> Mock:
    monkeypatch.setattr(incidents, "FAULT_HOLD_SECONDS", 0)
    cluster = Mock(endpoint="host", lab_api=lab_api)
    cluster.name = "shop"
    cluster.writer_and_readers.return_value = ("shop-2", ["shop-1", "shop-3"])
    cluster.status.return_value = {"instances": [{"id": "shop-1", "az": "a"}, {"id": "shop-2", "az": "b"}]}
    return cluster


def inject(name: str, cluster: Mock, recorder: Mock | None = None) -> IncidentContext:
    context = IncidentContext(cluster, recorder or Mock(), random.Random(0))
    with INCIDENTS[name].inject(context):
        return context


@pytest.mark.parametrize(
    ("name", "login", "advice"),
    [
        ("token", PASSWORD, "--sign-in token"),
        ("token", SECRET, "--sign-in token"),
        ("password", PASSWORD, "--sign-in secret"),
        ("password", TOKEN, "--sign-in secret"),
    ],
)
def test_credential_incident_is_skipped_for_other_sign_in(
    cluster: Mock, name: str, login: Login, advice: str
) -> None:
    cluster.login = login
    with pytest.raises(UnsupportedIncidentError, match=advice):
        inject(name, cluster)
    assert cluster.rds.mock_calls == cluster.lab_api.mock_calls == []


def test_token_incident_expires_tokens_and_ends_sessions(cluster: Mock) -> None:
    cluster.login = TOKEN
    inject("token", cluster, recorder := Mock())
    cluster.lab_api.assert_called_once_with(cluster.home, "expire-tokens", {})
    recorder.terminate_sessions.assert_called_once_with()


def test_password_incident_rotates_secret_and_ends_sessions(cluster: Mock) -> None:
    cluster.login = SECRET
    inject("password", cluster, recorder := Mock())
    cluster.rds.modify_db_cluster.assert_called_once_with(
        DBClusterIdentifier="shop", RotateMasterUserPassword=True, ApplyImmediately=True
    )
    recorder.terminate_sessions.assert_called_once_with()


@pytest.mark.parametrize(
    ("name", "faults"),
    [
        ("old-names", ["dns shop keep", "dns shop undo"]),
        ("vanish", ["instance shop-2 vanish", "instance shop-2 undo"]),
        ("az", ["az b kill", "az b undo"]),
        ("reader", ["instance shop-1 kill", "instance shop-3 kill"]),
    ],
)
def test_fault_hits_its_target_and_is_undone_even_if_interrupted(
    cluster: Mock, name: str, faults: list[str]
) -> None:
    with (
        pytest.raises(InterruptedError),
        INCIDENTS[name].inject(IncidentContext(cluster, Mock(), random.Random(0))),
    ):
        raise InterruptedError
    assert [" ".join(each.args) for each in cluster.inject_fault.mock_calls] == faults


@pytest.mark.parametrize("reader_sessions", [0, 1])
def test_lag_is_restored_and_noted_only_if_program_uses_a_reader(cluster: Mock, reader_sessions: int) -> None:
    cluster.execute_as_admin.side_effect = [[[0]], [[reader_sessions]]]
    assert bool(inject("lag", cluster).note) == bool(reader_sessions)
    assert cluster.lab_api.mock_calls == [
        call(cluster.home, "replica-lag", {"milliseconds": lag}) for lag in (5000, 20)
    ]


@pytest.mark.parametrize("name", [name for name, each in INCIDENTS.items() if each.lost_ack_injections])
def test_incident_can_strike_while_commits_are_withheld(cluster: Mock, name: str) -> None:
    cluster.login = TOKEN if name == "token" else SECRET
    recorder = MagicMock()
    cluster.attach_mock(recorder.withhold_commit_acks.return_value.__enter__, "withhold")
    cluster.attach_mock(recorder.withhold_commit_acks.return_value.__exit__, "release")
    cluster.attach_mock(recorder.terminate_sessions, "terminate")
    with INCIDENTS[name].inject(IncidentContext(cluster, recorder, random.Random(0), loses_acks=True)):
        steps = [each[0] for each in cluster.mock_calls]
    assert {"terminate", "inject_fault"} & set(steps[steps.index("withhold") : steps.index("release")])


def test_dns_stays_stale_until_old_writer_is_back_as_a_reader(cluster: Mock) -> None:
    inject("old-names", cluster)
    assert cluster.wait_for.call_args.args[0] is cluster.is_healthy


def test_cut_is_skipped_if_no_write_was_interrupted(cluster: Mock) -> None:
    with pytest.raises(UnsupportedIncidentError, match="writes so rarely"):
        inject("cut", cluster, Mock(interrupt_transaction=lambda: False))


def test_upgrade_takes_newest_minor_version_and_is_skipped_without_one(cluster: Mock) -> None:
    targets = [
        {"EngineVersion": version, "IsMajorVersionUpgrade": version == "18.1"}
        for version in ("17.9", "17.10", "18.1")
    ]
    cluster.describe.return_value = {"EngineVersion": "17.5"}
    cluster.rds.describe_db_engine_versions.return_value = {
        "DBEngineVersions": [{"ValidUpgradeTarget": targets}]
    }
    inject("upgrade", cluster)
    assert cluster.rds.modify_db_cluster.call_args.kwargs["EngineVersion"] == "17.10"
    del targets[:2]
    with pytest.raises(UnsupportedIncidentError, match="no newer minor version"):
        inject("upgrade", cluster)


@pytest.mark.parametrize("name", [name for name, each in INCIDENTS.items() if each.lost_commit_injections])
def test_incident_can_strike_just_before_a_commit(cluster: Mock, name: str) -> None:
    with INCIDENTS[name].inject(
        IncidentContext(cluster, cluster.recorder, random.Random(0), loses_commit=True)
    ):
        steps = [each[0] for each in cluster.mock_calls]
    assert steps[steps.index("recorder.interrupt_transaction") + 1] in (
        "inject_fault",
        "rds.failover_db_cluster",
    )


@pytest.fixture
def waits(cluster: Mock) -> list[tuple[object, ...]]:
    """The number of polls that each of the cluster's waits took, and its timeout."""
    recorded = []

    def wait_for(condition, _what, *seconds):
        recorded.append((next(polls for polls in range(1, 9) if condition()), *seconds))

    cluster.wait_for = wait_for
    return recorded


def test_failover_targets_a_reader_and_waits_until_the_writer_has_changed(cluster: Mock, waits: list) -> None:
    cluster.writer_and_readers.side_effect = [*[("shop-2", ["shop-1"])] * 3, ("shop-1", ["shop-2"])]
    inject("failover", cluster, recorder := Mock())
    assert cluster.rds.mock_calls == [
        call.failover_db_cluster(DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-1")
    ]
    assert (waits, recorder.mock_calls) == ([(2,)], [])


@pytest.mark.parametrize("name", ["failover", "old-names", "reader", "lag"])
def test_incident_that_needs_a_reader_is_skipped_without_one(cluster: Mock, name: str) -> None:
    cluster.writer_and_readers.return_value = ("shop-1", [])
    with pytest.raises(UnsupportedIncidentError, match="has no reader"):
        inject(name, cluster)


def test_crash_withholds_the_commit_that_the_context_aims_at(cluster: Mock) -> None:
    context = IncidentContext(
        cluster, MagicMock(), random.Random(0), loses_acks=True, table="orders", write_interval=0.5, skip=3
    )
    with INCIDENTS["crash"].inject(context):
        assert context.recorder.withhold_commit_acks.call_args == call(set(), 2.5, "orders", 3)
        assert cluster.inject_fault.mock_calls == [call("instance", "shop-2", "kill")]


def test_upgrade_waits_until_the_cluster_has_the_new_version(cluster: Mock, waits: list) -> None:
    cluster.describe.side_effect = [{"EngineVersion": version} for version in ("17.5", "17.5", "17.9")]
    target = {"EngineVersion": "17.9", "IsMajorVersionUpgrade": False}
    cluster.rds.describe_db_engine_versions.return_value = {
        "DBEngineVersions": [{"ValidUpgradeTarget": [target]}]
    }
    inject("upgrade", cluster)
    assert cluster.rds.mock_calls == [
        call.describe_db_engine_versions(Engine="aurora-postgresql", EngineVersion="17.5"),
        call.modify_db_cluster(DBClusterIdentifier="shop", EngineVersion="17.9", ApplyImmediately=True),
    ]
    assert waits == [(2, 180)]


def test_switchover_waits_for_green_and_afterwards_deletes_blue(cluster: Mock, waits: list) -> None:
    rds = cluster.rds
    deployment = {"BlueGreenDeploymentIdentifier": "bgd-1"}
    cluster.describe.return_value = {"DBClusterArn": "arn"}
    cluster.cluster_status = {"shop-old1": {"instances": [{"id": "shop-1-old1"}]}}.get
    rds.create_blue_green_deployment.return_value = {"BlueGreenDeployment": deployment}
    rds.describe_blue_green_deployments.side_effect = [
        {"BlueGreenDeployments": [{"Status": status}]}
        for status in ("PROVISIONING", "AVAILABLE", "SWITCHOVER_IN_PROGRESS", "SWITCHOVER_COMPLETED")
    ]
    polls = [call.describe_blue_green_deployments(**deployment)] * 2
    with INCIDENTS["switchover"].inject(IncidentContext(cluster, Mock(), random.Random(0))):
        assert rds.mock_calls == [
            call.create_blue_green_deployment(BlueGreenDeploymentName="shop-green", Source="arn"),
            *polls,
            call.switchover_blue_green_deployment(**deployment),
            *polls,
        ]
        rds.reset_mock()
    assert rds.mock_calls == [
        call.delete_blue_green_deployment(**deployment),
        call.delete_db_instance(DBInstanceIdentifier="shop-1-old1"),
    ]
    assert waits == [(2, 180)] * 2


def test_refused_deployment_skips_the_switchover_with_the_apis_reason(cluster: Mock) -> None:
    cluster.describe.return_value = {"DBClusterArn": "arn"}
    cluster.rds.exceptions.ClientError = ClientError
    cluster.rds.create_blue_green_deployment.side_effect = ClientError(
        {"Error": {"Message": "No X."}}, "Create"
    )
    with pytest.raises(UnsupportedIncidentError, match=r"^No X$"):
        inject("switchover", cluster)

"""Tests of the recording layer."""

import socket

import pytest
from botocore.config import Config

from aurora_lab.console import aws as aws_module
from aurora_lab.console.aws import Aws, Connection
from aurora_lab.console.errors import ApiError, RegionUnavailableError
from aurora_lab.console.steps import Call, Wait
from support.console_client import region_info
from support.fakes.served_region import ServedRegion

GROUP = {"DBParameterGroupName": "tuned", "DBParameterGroupFamily": "postgres17", "Description": "Tuned"}


@pytest.fixture
def aws(console_region: ServedRegion) -> Aws:
    return Aws(Connection(region_info(console_region.server.port)), "us-west-2")


def test_only_successful_calls_and_waits_are_recorded(aws: Aws) -> None:
    aws.read("rds", "describe_db_clusters")
    aws.call("rds", "create_db_parameter_group", **GROUP)
    with pytest.raises(ApiError, match="CreateDBParameterGroup failed with DBParameterGroupAlreadyExists"):
        aws.call("rds", "create_db_parameter_group", **GROUP)
    aws.in_region("eu-west-1").record_wait("db_cluster_available")
    assert aws.steps == [
        Call("us-west-2", "rds", "create_db_parameter_group", GROUP),
        Wait("eu-west-1", "db_cluster_available", {}),
    ]


def test_call_that_times_out_is_not_said_to_have_failed(monkeypatch: pytest.MonkeyPatch) -> None:
    assert aws_module.CLIENT_CONFIG.read_timeout >= 600  # it may include a version's download
    monkeypatch.setattr(aws_module, "CLIENT_CONFIG", aws_module.CLIENT_CONFIG.merge(Config(read_timeout=0.1)))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        aws = Aws(Connection(region_info(silent.getsockname()[1])), "us-west-2")
        with pytest.raises(
            RegionUnavailableError, match="hasn't finished ModifyDBCluster yet, and may still"
        ):
            aws.call("rds", "modify_db_cluster", DBClusterIdentifier="shop", EngineVersion="17.11")


def test_failed_block_is_undone_and_leaves_no_steps(aws: Aws) -> None:
    with pytest.raises(ApiError, match="DBClusterNotFound"), aws.rollback_on_error() as undo:
        aws.call("rds", "create_db_parameter_group", **GROUP)
        undo("rds", "delete_db_parameter_group", DBParameterGroupName="tuned")
        aws.call("rds", "stop_db_cluster", DBClusterIdentifier="none")
    assert aws.steps == []
    assert aws.call("rds", "create_db_parameter_group", **GROUP)


def test_block_that_cannot_be_undone_keeps_its_steps_and_its_error(aws: Aws) -> None:
    with pytest.raises(ApiError, match="DBClusterNotFound"), aws.rollback_on_error() as undo:
        aws.call("rds", "create_db_parameter_group", **GROUP)
        undo("rds", "delete_db_parameter_group", DBParameterGroupName="missing")
        aws.call("rds", "stop_db_cluster", DBClusterIdentifier="none")
    assert aws.steps == [Call("us-west-2", "rds", "create_db_parameter_group", GROUP)]


def test_users_aws_settings_are_ignored(
    console_region: ServedRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in {
        "AWS_PROFILE": "work",
        "AWS_ACCESS_KEY_ID": "REAL",
        "AWS_USE_FIPS_ENDPOINT": "true",
    }.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(aws_module, "_session", aws_module._session.__wrapped__)
    info = region_info(console_region.server.port)
    aws = Aws(Connection(info), "us-east-1")
    assert aws.connection.client("us-east-1", "rds").meta.endpoint_url == info.url
    assert "AURORALABDUMMYKEY" in aws.auth_token("host", 5432, "me")


def test_closed_port_means_that_the_region_is_unavailable(aws: Aws, console_region: ServedRegion) -> None:
    console_region.server.close()
    with pytest.raises(RegionUnavailableError, match="aurora-lab start"):
        aws.read("rds", "describe_db_clusters")

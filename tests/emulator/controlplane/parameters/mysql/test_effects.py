"""Tests of Aurora MySQL's parameter groups, and of the server settings that result from them."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue
from aurora_lab.emulator.controlplane.parameters.effects import effective_parameters
from aurora_lab.emulator.controlplane.parameters.mysql.table import load_parameter_table
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.documents import store_cluster, store_instance
from support.fakes.region import FakeRegion, RdsClient, expect_error

FAMILY = "aurora-mysql8.4"
GROUP = f"default.{FAMILY}"


@pytest.fixture
def group(call_rds: RdsClient) -> str:
    for level, name in (("Cluster", "mine"), ("", "its")):
        named = {f"DB{level}ParameterGroupName": name}
        call_rds(
            f"CreateDB{level}ParameterGroup", **named, DBParameterGroupFamily=FAMILY, Description="of a test"
        )
    return "mine"


def set_values(call: RdsClient, group: str, level: str = "Cluster", **values: str) -> None:
    call(f"ModifyDB{level}ParameterGroup", **modify_params(group, level, **values))


def modify_params(group: str, level: str = "Cluster", **values: str) -> dict[str, Any]:
    parameters = [
        {"ParameterName": name, "ParameterValue": value, "ApplyMethod": "pending-reboot"}
        for name, value in values.items()
    ]
    return {f"DB{level}ParameterGroupName": group, "Parameters": parameters}


def server_settings(region: FakeRegion, **extra: Any) -> dict[str, str]:
    """Return the effective parameters of an instance that uses the groups `mine` and `its`."""
    cluster: Any = store_cluster(region, DBClusterParameterGroup="mine", Port=3306, **extra)
    instance: Any = store_instance(region, group="its", Engine="aurora-mysql")
    return effective_parameters(region.store, ParameterCatalogue(DEFAULT_VERSION, []), cluster, instance)


def test_default_groups_differ_by_level_and_version(call_rds: RdsClient) -> None:
    cluster_level, instance_level = (
        call_rds.describe_parameters(GROUP),
        call_rds.describe_parameters(GROUP, ""),
    )
    assert set(instance_level) < set(cluster_level)
    assert "auto_increment_increment" not in instance_level
    older = set(call_rds.describe_parameters("default.aurora-mysql8.0"))
    assert set(cluster_level) - older == {"authentication_policy", "restrict_fk_on_non_standard_key"}
    assert cluster_level["require_secure_transport"]["ParameterValue"] == "ON"
    assert (
        "ParameterValue"
        not in call_rds.describe_parameters("default.aurora-mysql8.0")["require_secure_transport"]
    )
    connections = instance_level["max_connections"]
    assert connections["ParameterValue"].startswith("GREATEST({log(DBInstanceClassMemory/805306368)*45}")
    assert cluster_level["binlog_format"]["ParameterValue"] == "OFF"


def test_every_default_value_is_valid() -> None:
    for parameter in load_parameter_table().parameters.values():
        if parameter.value is not None and parameter.name != "port":
            parameter.validate_value(parameter.value)


def test_server_gets_only_changed_parameters_and_instance_group_wins(
    call_rds: RdsClient, idle_region: FakeRegion, group: str
) -> None:
    assert server_settings(idle_region) == {}
    set_values(
        call_rds,
        group,
        max_connections="100",
        time_zone="Asia/Tokyo",
        slow_query_log="1",
        binlog_format="ROW",
    )
    set_values(
        call_rds, "its", "", max_connections="{DBInstanceClassMemory/171798691}", long_query_time="0.5"
    )
    assert server_settings(idle_region) == {
        "max_connections": "100",  # from the instance's group, for 16 GiB
        "default_time_zone": "Asia/Tokyo",
        "slow_query_log": "ON",
        "long_query_time": "0.5",
    }


def test_parameters_of_common_terraform_module_are_accepted_and_applied(
    call_rds: RdsClient, idle_region: FakeRegion, group: str
) -> None:
    """Use the parameters from the example of terraform-aws-modules/rds-aurora, and those that logical replication
    needs.
    """
    cluster = {
        "connect_timeout": "120",
        "log_output": "FILE",
        "aurora_parallel_query": "0",
        "tls_version": "TLSv1.2",
    }
    cluster |= {"binlog_format": "ROW", "binlog_row_image": "FULL", "binlog_row_metadata": "full"}
    cluster |= {"log_bin_trust_function_creators": "1", "require_secure_transport": "ON"}
    cluster |= {"server_audit_logging": "1", "server_audit_events": "CONNECT,QUERY_DDL"}
    set_values(call_rds, group, **cluster)
    set_values(
        call_rds, "its", "", connect_timeout="60", log_bin_trust_function_creators="1", slow_query_log="1"
    )
    assert server_settings(idle_region) == {
        "connect_timeout": "60",
        "log_output": "FILE",
        "tls_version": "TLSv1.2",
        "binlog_row_metadata": "full",
        "server_audit_logging": "ON",
        "server_audit_events": "CONNECT,QUERY_DDL",
        "require_secure_transport": "ON",
        "slow_query_log": "ON",
    }


def test_innodb_buffer_pool_size_is_capped(call_rds: RdsClient, idle_region: FakeRegion, group: str) -> None:
    set_values(call_rds, group, innodb_buffer_pool_size="{DBInstanceClassMemory*3/4}")
    assert server_settings(idle_region) == {"innodb_buffer_pool_size": str(512 << 20)}


def test_character_set_applies_with_collation_and_mismatch_is_rejected(
    call_rds: RdsClient, idle_region: FakeRegion, group: str
) -> None:
    character_sets = {
        f"character_set_{scope}": "utf8mb4" for scope in ("client", "connection", "results", "server")
    }
    set_values(
        call_rds, group, **character_sets, collation_server="utf8mb4_bin", collation_connection="utf8mb4_bin"
    )
    assert server_settings(idle_region) == {
        "character_set_server": "utf8mb4",
        "collation_server": "utf8mb4_bin",
    }
    for mismatch in ({"character_set_server": "latin1"}, {"collation_connection": "utf8mb4_general_ci"}):
        assert expect_error(call_rds, "ModifyDBClusterParameterGroup", **modify_params(group, **mismatch))[
            0
        ] == ("InvalidParameterCombination")


def test_collation_is_not_applied_after_its_character_set_is_reset(
    call_rds: RdsClient, idle_region: FakeRegion, group: str
) -> None:
    set_values(call_rds, group, character_set_server="latin1", collation_server="latin1_general_cs")
    parameters = [{"ParameterName": "character_set_server", "ApplyMethod": "immediate"}]
    call_rds("ResetDBClusterParameterGroup", DBClusterParameterGroupName=group, Parameters=parameters)
    assert server_settings(idle_region) == {}


@pytest.mark.parametrize(
    ("name", "value", "message"),
    [
        ("lower_case_table_names", "2", "Invalid parameter value: 2 for: lower_case_table_names"),
        ("innodb_flush_log_at_trx_commit", "2", "The parameter innodb_flush_log_at_trx_commit cannot be"),
        (
            "binlog_format",
            "STATEMENT",
            "Invalid parameter value: STATEMENT for: binlog_format allowed values",
        ),
        ("log_bin_trust_function_creators", "0", "Invalid parameter value: 0 for: log_bin_trust"),
        ("aurora_parallel_query", "ON", "Invalid parameter value: ON for: aurora_parallel_query"),
        (
            "time_zone",
            "Europe/Berlin",
            "Invalid parameter value: Europe/Berlin for: time_zone allowed values",
        ),
        ("sql_mode", "STRICT", "Invalid parameter value: STRICT for: sql_mode"),
        ("work_mem", "64", "Could not find parameter with name: work_mem"),
    ],
)
def test_invalid_unmodifiable_or_unknown_parameter_is_rejected(
    call_rds: RdsClient, group: str, name: str, value: str, message: str
) -> None:
    code, _, text = expect_error(
        call_rds, "ModifyDBClusterParameterGroup", **modify_params(group, **{name: value})
    )
    assert code == "InvalidParameterValue"
    assert text.startswith(message)

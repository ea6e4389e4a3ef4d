"""The parameter groups of Aurora MySQL, and what a server gets of them."""

from __future__ import annotations

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue
from aurora_lab.emulator.controlplane.parameters.effects import effective_parameters
from aurora_lab.emulator.controlplane.parameters.mysql.table import load_parameter_table
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.bare_region import (
    BareRegion,
    BareRegionClient,
    expect_error,
    store_cluster,
    store_instance,
)

FAMILY = "aurora-mysql8.4"
GROUP = f"default.{FAMILY}"


@pytest.fixture
def group(call_rds: BareRegionClient) -> str:
    for level, name in (("Cluster", "mine"), ("", "its")):
        named = {f"DB{level}ParameterGroupName": name}
        call_rds(
            f"CreateDB{level}ParameterGroup", **named, DBParameterGroupFamily=FAMILY, Description="of a test"
        )
    return "mine"


def change(call: BareRegionClient, group: str, level: str = "Cluster", **values: str) -> None:
    call(f"ModifyDB{level}ParameterGroup", **changes(group, level, **values))


def changes(group: str, level: str = "Cluster", **values: str) -> dict[str, Any]:
    parameters = [
        {"ParameterName": name, "ParameterValue": value, "ApplyMethod": "pending-reboot"}
        for name, value in values.items()
    ]
    return {f"DB{level}ParameterGroupName": group, "Parameters": parameters}


def given(region: BareRegion, **more: Any) -> dict[str, str]:
    """What the server of an instance gets that is in both groups."""
    cluster: Any = store_cluster(region, DBClusterParameterGroup="mine", Port=3306, **more)
    instance: Any = store_instance(region, group="its", Engine="aurora-mysql")
    return effective_parameters(region.store, ParameterCatalogue(DEFAULT_VERSION, []), cluster, instance)


def test_a_cluster_group_has_all_and_an_instances_group_some(call_rds: BareRegionClient) -> None:
    of_clusters, of_instances = call_rds.describe_parameters(GROUP), call_rds.describe_parameters(GROUP, "")
    assert set(of_instances) < set(of_clusters)
    assert "auto_increment_increment" not in of_instances
    older = set(call_rds.describe_parameters("default.aurora-mysql8.0"))
    assert set(of_clusters) - older == {"authentication_policy", "restrict_fk_on_non_standard_key"}
    assert of_clusters["require_secure_transport"]["ParameterValue"] == "ON"
    assert (
        "ParameterValue"
        not in call_rds.describe_parameters("default.aurora-mysql8.0")["require_secure_transport"]
    )
    connections = of_instances["max_connections"]
    assert connections["ParameterValue"].startswith("GREATEST({log(DBInstanceClassMemory/805306368)*45}")
    assert of_clusters["binlog_format"]["ParameterValue"] == "OFF"


def test_every_default_is_a_possible_value() -> None:
    for parameter in load_parameter_table().parameters.values():
        if parameter.value is not None and parameter.name != "port":
            parameter.validate_value(parameter.value)


def test_a_server_gets_what_was_changed_and_nothing_else(
    call_rds: BareRegionClient, bare_region: BareRegion, group: str
) -> None:
    assert given(bare_region) == {}
    change(
        call_rds,
        group,
        max_connections="100",
        time_zone="Asia/Tokyo",
        slow_query_log="1",
        binlog_format="ROW",
    )
    change(call_rds, "its", "", max_connections="{DBInstanceClassMemory/171798691}", long_query_time="0.5")
    assert given(bare_region) == {
        "max_connections": "100",  # an instance of 16 GiB; its own group wins
        "default_time_zone": "Asia/Tokyo",
        "slow_query_log": "ON",
        "long_query_time": "0.5",
    }


def test_what_templates_ask_for_is_possible(
    call_rds: BareRegionClient, bare_region: BareRegion, group: str
) -> None:
    """The groups of terraform-aws-modules/rds-aurora's example, and what logical replication needs."""
    cluster = {
        "connect_timeout": "120",
        "log_output": "FILE",
        "aurora_parallel_query": "0",
        "tls_version": "TLSv1.2",
    }
    cluster |= {"binlog_format": "ROW", "binlog_row_image": "FULL", "binlog_row_metadata": "full"}
    cluster |= {"log_bin_trust_function_creators": "1", "require_secure_transport": "ON"}
    cluster |= {"server_audit_logging": "1", "server_audit_events": "CONNECT,QUERY_DDL"}
    change(call_rds, group, **cluster)
    change(call_rds, "its", "", connect_timeout="60", log_bin_trust_function_creators="1", slow_query_log="1")
    assert given(bare_region) == {
        "connect_timeout": "60",
        "log_output": "FILE",
        "tls_version": "TLSv1.2",
        "binlog_row_metadata": "full",
        "server_audit_logging": "ON",
        "server_audit_events": "CONNECT,QUERY_DDL",
        "require_secure_transport": "ON",
        "slow_query_log": "ON",
    }


def test_a_server_gets_no_more_memory_than_there_is(
    call_rds: BareRegionClient, bare_region: BareRegion, group: str
) -> None:
    change(call_rds, group, innodb_buffer_pool_size="{DBInstanceClassMemory*3/4}")
    assert given(bare_region) == {"innodb_buffer_pool_size": str(512 << 20)}


def test_the_character_set_with_its_collation(
    call_rds: BareRegionClient, bare_region: BareRegion, group: str
) -> None:
    everywhere = {
        f"character_set_{what}": "utf8mb4" for what in ("client", "connection", "results", "server")
    }
    change(call_rds, group, **everywhere, collation_server="utf8mb4_bin", collation_connection="utf8mb4_bin")
    assert given(bare_region) == {"character_set_server": "utf8mb4", "collation_server": "utf8mb4_bin"}
    for wrong in ({"character_set_server": "latin1"}, {"collation_connection": "utf8mb4_general_ci"}):
        assert expect_error(call_rds, "ModifyDBClusterParameterGroup", **changes(group, **wrong))[0] == (
            "InvalidParameterCombination"
        )


def test_a_collation_that_a_reset_has_left_alone_is_not_applied(
    call_rds: BareRegionClient, bare_region: BareRegion, group: str
) -> None:
    change(call_rds, group, character_set_server="latin1", collation_server="latin1_general_cs")
    asked = [{"ParameterName": "character_set_server", "ApplyMethod": "immediate"}]
    call_rds("ResetDBClusterParameterGroup", DBClusterParameterGroupName=group, Parameters=asked)
    assert given(bare_region) == {}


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
def test_what_cannot_be_set(
    call_rds: BareRegionClient, group: str, name: str, value: str, message: str
) -> None:
    code, _, text = expect_error(call_rds, "ModifyDBClusterParameterGroup", **changes(group, **{name: value}))
    assert code == "InvalidParameterValue"
    assert text.startswith(message)

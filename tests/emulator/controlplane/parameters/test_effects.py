"""Tests of the PostgreSQL settings that result from a cluster's and an instance's parameter groups."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import time_machine

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue
from aurora_lab.emulator.controlplane.parameters.catalogue import postgresql_parameters
from aurora_lab.emulator.controlplane.parameters.effects import effective_parameters
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import (
    aurora_class_names,
    vcpus_and_memory,
)
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import find_binaries
from support.commands import run_command
from support.fakes.documents import store_cluster, store_instance
from support.fakes.region import DEFAULT_GROUP, PG_SETTINGS, FakeRegion, RdsClient

Settings = dict[str, str]
PG_SETTING_NAMES = {row["name"] for row in PG_SETTINGS}


@pytest.fixture
def settings(idle_region: FakeRegion) -> Callable[..., Settings]:
    """A function that returns the server settings of an instance with the groups `mine` and `its`."""

    def compute(cluster: Document | None = None, **instance: Any) -> Settings:
        cluster = cluster or store_cluster(idle_region, DBClusterParameterGroup="mine")
        document = store_instance(idle_region, group="its", **instance)
        return effective_parameters(idle_region.store, idle_region.catalogue, cluster, document)

    return compute


def set_values(call: RdsClient, level: str, name: str, method: str = "pending-reboot", **values: str) -> None:
    listed = [
        {"ParameterName": key.replace("__", "."), "ParameterValue": value, "ApplyMethod": method}
        for key, value in values.items()
    ]
    call(f"ModifyDB{level}ParameterGroup", **{f"DB{level}ParameterGroupName": name}, Parameters=listed)


def test_aurora_defaults_apply_without_user_values(settings: Callable[..., Settings]) -> None:
    effective = settings()
    assert effective["max_connections"] == "1802", "16 GiB / 9531392 (FACTS 1.25)"
    assert effective["max_standby_streaming_delay"] == "14000"
    assert effective["idle_in_transaction_session_timeout"] == "86400000"
    assert effective["track_io_timing"] == "on"
    assert effective["TimeZone"] == "UTC"
    assert effective["rds.force_ssl"] == "on"


def test_server_gets_only_postgresql_settings_that_lab_does_not_manage(
    settings: Callable[..., Settings],
) -> None:
    plain = {name for name in settings() if "." not in name}
    assert plain <= PG_SETTING_NAMES
    managed = {
        "port",
        "listen_addresses",
        "ssl",
        "hba_file",
        "data_directory",
        "fsync",
        "shared_buffers",
        "huge_pages",
    }
    assert not plain & managed, "the lab sets these itself"
    assert not any(value.startswith("/rdsdbdata") for value in settings().values())


def test_boolean_rds_parameters_become_on_or_off(
    call_rds: RdsClient, cluster_parameter_group: str, settings: Callable[..., Settings]
) -> None:
    assert settings()["rds.logical_replication"] == "off"
    set_values(
        call_rds,
        "Cluster",
        cluster_parameter_group,
        rds__logical_replication="1",
        rds__adaptive_autovacuum="0",
    )
    effective = settings()
    assert (effective["rds.logical_replication"], effective["wal_level"]) == ("on", "logical")
    assert effective["rds.adaptive_autovacuum"] == "off"


def test_tls_versions_and_ciphers_apply_and_inverted_range_is_rejected(
    call_rds: RdsClient, cluster_parameter_group: str, settings: Callable[..., Settings]
) -> None:
    assert settings()["ssl_min_protocol_version"] == "TLSv1.2"
    set_values(
        call_rds,
        "Cluster",
        cluster_parameter_group,
        "immediate",
        ssl_min_protocol_version="TLSv1.2",
        ssl_max_protocol_version="TLSv1.2",
        ssl_ciphers="ECDHE-RSA-AES256-GCM-SHA384, TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    )
    effective = settings()
    assert (effective["ssl_min_protocol_version"], effective["ssl_max_protocol_version"]) == (
        "TLSv1.2",
        "TLSv1.2",
    )
    assert effective["ssl_ciphers"] == "ECDHE-ECDSA-AES256-GCM-SHA384:ECDHE-ECDSA-AES128-GCM-SHA256"
    with pytest.raises(AwsError, match=r"ssl_max_protocol_version TLSv1\.2 is below .* TLSv1\.3"):
        set_values(
            call_rds, "Cluster", cluster_parameter_group, "immediate", ssl_min_protocol_version="TLSv1.3"
        )


@pytest.mark.parametrize("level", ["Cluster", ""], ids=["cluster", "instance"])
def test_user_values_apply_in_normalized_form(
    call_rds: RdsClient,
    cluster_parameter_group: str,
    instance_parameter_group: str,
    settings: Callable[..., Settings],
    level: str,
) -> None:
    group = cluster_parameter_group if level else instance_parameter_group
    set_values(
        call_rds, level, group, work_mem="8192", geqo="0", max_connections="77", random_page_cost="1.10"
    )
    effective = settings()
    assert (effective["work_mem"], effective["geqo"], effective["max_connections"]) == ("8192", "off", "77")
    assert effective["random_page_cost"] == "1.1"


def test_instance_group_overrides_cluster_group(
    call_rds: RdsClient,
    cluster_parameter_group: str,
    instance_parameter_group: str,
    settings: Callable[..., Settings],
) -> None:
    set_values(call_rds, "Cluster", cluster_parameter_group, work_mem="1000", statement_timeout="5000")
    set_values(call_rds, "", instance_parameter_group, work_mem="2000")
    effective = settings()
    assert (effective["work_mem"], effective["statement_timeout"]) == ("2000", "5000")


def test_formula_is_evaluated_for_instance_class(
    call_rds: RdsClient,
    cluster_parameter_group: str,
    instance_parameter_group: str,
    settings: Callable[..., Settings],
) -> None:
    set_values(call_rds, "Cluster", cluster_parameter_group, work_mem="{DBInstanceClassMemory/4194304}")
    assert instance_parameter_group
    assert settings(DBInstanceClass="db.t4g.medium")["work_mem"] == "1024"
    assert settings(DBInstanceClass="db.r6g.large")["work_mem"] == "4096"
    assert settings(DBInstanceClass="db.t4g.medium")["max_connections"] == "450"


@pytest.mark.parametrize(
    ("minimum", "maximum", "connections"),
    [
        (1, 1, 189),
        (1, 4, 823),
        (1, 8, 1669),
        (1, 16, 3360),
        (1, 32, 5000),
        (1, 256, 5000),
        (0, 1, 189),
        (0, 4, 823),
        (0, 16, 2000),
        (0.5, 64, 2000),
    ],
)
def test_serverless_max_connections_depends_on_capacity_range(
    idle_region: FakeRegion,
    settings: Callable[..., Settings],
    minimum: float,
    maximum: float,
    connections: int,
) -> None:
    """FACTS 5.11."""
    capacity = {"MinCapacity": minimum, "MaxCapacity": maximum}
    cluster = store_cluster(idle_region, ServerlessV2ScalingConfiguration=capacity)
    assert settings(cluster, DBInstanceClass="db.serverless")["max_connections"] == str(connections)


def test_dynamic_value_with_pending_reboot_applies_only_after_reboot(
    call_rds: RdsClient,
    instance_parameter_group: str,
    settings: Callable[..., Settings],
) -> None:
    before, now, later = (f"2026-11-23T12:0{minute}:00.000Z" for minute in (0, 1, 2))
    with time_machine.travel(before):
        set_values(call_rds, "", instance_parameter_group, "immediate", work_mem="1000")
    with time_machine.travel(later):
        set_values(call_rds, "", instance_parameter_group, work_mem="2000")
    assert settings(_lab={"booted_at": now})["work_mem"] == "1000"
    assert settings(_lab={"booted_at": "2026-11-23T12:03:00.000Z"})["work_mem"] == "2000"
    assert settings(_lab={})["work_mem"] == "2000"


def test_reset_parameter_returns_to_default(
    call_rds: RdsClient,
    cluster_parameter_group: str,
    instance_parameter_group: str,
    settings: Callable[..., Settings],
) -> None:
    set_values(
        call_rds, "Cluster", cluster_parameter_group, max_standby_streaming_delay="30000", work_mem="1000"
    )
    assert settings()["max_standby_streaming_delay"] == "30000"
    call_rds(
        "ResetDBClusterParameterGroup",
        DBClusterParameterGroupName=cluster_parameter_group,
        ResetAllParameters=True,
    )
    assert settings()["max_standby_streaming_delay"] == "14000"
    assert "work_mem" not in settings()
    assert instance_parameter_group


def test_logical_replication_sets_wal_level_logical(
    call_rds: RdsClient, cluster_parameter_group: str, settings: Callable[..., Settings]
) -> None:
    assert "wal_level" not in settings()
    set_values(call_rds, "Cluster", cluster_parameter_group, rds__logical_replication="1")
    assert settings()["wal_level"] == "logical"


def test_force_ssl_defaults_to_on_from_postgresql_17(
    call_rds: RdsClient, idle_region: FakeRegion, cluster_parameter_group: str
) -> None:
    """FACTS 3.27."""
    cluster = store_cluster(idle_region, DBClusterParameterGroup=cluster_parameter_group)
    instance = store_instance(idle_region, group="its")

    def forced(version: str) -> str:
        catalogue = ParameterCatalogue(version, PG_SETTINGS)
        return effective_parameters(idle_region.store, catalogue, cluster, instance)["rds.force_ssl"]

    assert (forced("17.10"), forced("16.14")) == ("on", "off")
    set_values(call_rds, "Cluster", cluster_parameter_group, rds__force_ssl="off")
    assert forced("17.10") == "off"


def test_library_parameters_apply_only_when_library_is_preloaded(
    call_rds: RdsClient, cluster_parameter_group: str, settings: Callable[..., Settings]
) -> None:
    set_values(call_rds, "Cluster", cluster_parameter_group, auto_explain__log_min_duration="100")
    assert "auto_explain.log_min_duration" not in settings()
    set_values(
        call_rds,
        "Cluster",
        cluster_parameter_group,
        shared_preload_libraries="pg_stat_statements, auto_explain",
    )
    assert settings()["auto_explain.log_min_duration"] == "100"


def test_locks_per_transaction_shrink_as_max_connections_grows(
    call_rds: RdsClient, cluster_parameter_group: str, settings: Callable[..., Settings]
) -> None:
    locks = {name: settings(DBInstanceClass=name) for name in ("db.t4g.medium", "db.r8g.48xlarge")}
    for effective in locks.values():
        per_transaction = int(effective["max_locks_per_transaction"])
        assert per_transaction * int(effective["max_connections"]) >= 6400, (
            "fewer locks in total than default PostgreSQL"
        )
        assert per_transaction == int(effective["max_pred_locks_per_transaction"])
    assert locks["db.r8g.48xlarge"]["max_locks_per_transaction"] == "10"
    set_values(
        call_rds, "Cluster", cluster_parameter_group, max_locks_per_transaction="128", max_connections="100"
    )
    assert settings()["max_locks_per_transaction"] == "128"


def test_every_aurora_class_has_vcpus_memory_and_valid_max_connections(
    idle_region: FakeRegion, settings: Callable[..., Settings]
) -> None:
    cluster = store_cluster(
        idle_region, ServerlessV2ScalingConfiguration={"MinCapacity": 1.0, "MaxCapacity": 2.0}
    )
    for name in aurora_class_names():
        assert vcpus_and_memory(name) is not None
        assert 6 <= int(settings(cluster, DBInstanceClass=name)["max_connections"]) <= 5000
    assert vcpus_and_memory("db.m5.large") is None
    assert vcpus_and_memory("db.r6g.large") == (2, 16 << 30)


def test_missing_group_behaves_like_default_group(
    idle_region: FakeRegion, settings: Callable[..., Settings]
) -> None:
    cluster = store_cluster(idle_region, DBClusterParameterGroup="gone")
    assert settings(cluster) == settings(store_cluster(idle_region, DBClusterParameterGroup=DEFAULT_GROUP))


def extreme_values(which: str) -> dict[str, str]:
    """Return the least or greatest value of each modifiable parameter; for strings, the first or last choice."""
    values = {}
    for name, parameter in postgresql_parameters(ParameterCatalogue("17.10", PG_SETTINGS), "cluster").items():
        if not parameter.modifiable:
            continue
        texts = parameter.allowed_strings
        bound = parameter.bounds[0 if which == "least" else 1]
        if parameter.kind == "boolean":
            values[name] = "0" if which == "least" else "1"
        elif parameter.kind == "integer" and parameter.allowed:
            values[name] = str(int(bound))
        elif parameter.kind == "float" and parameter.allowed:
            values[name] = f"{bound:.6g}"
        elif texts:
            values[name] = texts[0] if which == "least" else texts[-1]
    return values


@pytest.mark.parametrize("which", ["least", "greatest"])
def test_real_postgresql_accepts_extreme_values_of_all_parameters(
    call_rds: RdsClient,
    cluster_parameter_group: str,
    settings: Callable[..., Settings],
    tmp_path: Path,
    which: str,
) -> None:
    try:
        binaries = find_binaries()
    except RuntimeUnavailableError as error:
        pytest.skip(f"no PostgreSQL binaries here: {error}")
    if binaries.major != 17:
        pytest.skip(
            f"the settings of these tests are PostgreSQL 17's, the binaries here are {binaries.version}"
        )
    values = extreme_values(which)
    assert len(values) > 200
    items = list(values.items())
    for begin in range(0, len(items), 20):
        set_values(call_rds, "Cluster", cluster_parameter_group, **dict(items[begin : begin + 20]))
    effective = settings()
    assert effective.keys() >= {
        "work_mem",
        "geqo",
        "synchronous_commit",
        "random_page_cost",
        "max_connections",
    }
    lines = [f"{name} = '{value.replace(chr(39), chr(39) * 2)}'\n" for name, value in effective.items()]
    (tmp_path / "postgresql.conf").write_text("".join(lines), encoding="utf-8")
    (tmp_path / "PG_VERSION").write_text("17\n")
    result = run_command(
        [binaries.path("postgres"), "-C", "work_mem", "-D", str(tmp_path)],
        env={**binaries.environment, "LC_ALL": "C"},
    )
    assert result.returncode == 0, result.stderr
    assert result.stdout.strip() == effective["work_mem"]

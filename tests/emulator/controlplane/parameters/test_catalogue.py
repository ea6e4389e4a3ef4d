"""Tests of which PostgreSQL parameters a group offers, and which values they accept."""

import pytest

from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue
from aurora_lab.emulator.controlplane.parameters.catalogue import (
    ENFORCED_BY_RDSUTILS,
    RDS_LEVEL,
    postgresql_parameters,
)
from support.fakes.region import DEFAULT_GROUP, FAMILY, PG_SETTINGS, FakeRegion, RdsClient, expect_error

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(
    ("name", "value", "message"),
    [
        ("no_such_thing", "1", "Could not find parameter with name: no_such_thing"),
        ("fsync", "off", "Could not find parameter with name: fsync"),
        ("wal_level", "logical", "Could not find parameter with name: wal_level"),
        ("synchronous_standby_names", "x", "Could not find parameter with name: synchronous_standby_names"),
        ("port", "5433", "The parameter port cannot be modified."),
        ("ssl", "0", "The parameter ssl cannot be modified."),
        ("hba_file", "/tmp/x", "The parameter hba_file cannot be modified."),
        ("rds.extensions", "x", "The parameter rds.extensions cannot be modified."),
        ("work_mem", "63", "Invalid parameter value: 63 for: work_mem allowed values are: 64-2147483647"),
        ("work_mem", "4MB", "Invalid parameter value: 4MB for: work_mem allowed values are: 64-2147483647"),
        ("log_connections", "maybe", "Invalid boolean value: maybe"),
        (
            "synchronous_commit",
            "remote_apply",
            "Invalid parameter value: remote_apply for: synchronous_commit allowed values are: local,on,off",
        ),
        (
            "shared_preload_libraries",
            "vector",
            "Invalid parameter value: vector for: shared_preload_libraries allowed values are: "
            "auto_explain,pg_prewarm,pg_stat_statements",
        ),
        ("timezone", "Mars/Base", "Invalid parameter value: Mars/Base for: timezone"),
        ("search_path", "a,,b", "Invalid parameter value: a,,b for: search_path"),
        ("datestyle", "ISO, SQL", "Invalid parameter value: ISO, SQL for: datestyle"),
        ("application_name", "a\nport = 1", "Invalid parameter value: a\nport = 1 for: application_name"),
        ("random_page_cost", "nan", "Invalid parameter value: nan for: random_page_cost"),
        ("random_page_cost", "1e999", "Invalid parameter value: 1e999 for: random_page_cost"),
        ("work_mem", "1_000", "Invalid parameter value: 1_000 for: work_mem"),
        ("work_mem", "٣٠٠", "Invalid parameter value: ٣٠٠ for: work_mem"),
        ("work_mem", "{DBInstanceClassMemory/0}", "Invalid parameter value: {DBInstanceClassMemory/0}"),
        ("work_mem", "GREATEST({Foo},1)", "Invalid parameter value: GREATEST({Foo},1)"),
    ],
)
def test_invalid_unmodifiable_or_unknown_parameter_is_rejected(
    call_rds: RdsClient, cluster_parameter_group: str, name: str, value: str, message: str
) -> None:
    parameters = [{"ParameterName": name, "ParameterValue": value, "ApplyMethod": "pending-reboot"}]
    params = {"DBClusterParameterGroupName": cluster_parameter_group, "Parameters": parameters}
    code, status, text = expect_error(call_rds, "ModifyDBClusterParameterGroup", **params)
    assert (code, status) == ("InvalidParameterValue", 400)
    assert text.startswith(message)
    assert call_rds.describe_parameters(cluster_parameter_group, Source="user") == {}


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("work_mem", "64"),
        ("work_mem", "{DBInstanceClassMemory/1024}"),
        ("autovacuum_vacuum_cost_delay", "-1"),
        ("extra_float_digits", "-15"),
        ("random_page_cost", "1.1"),
        ("log_connections", "on"),
        ("log_connections", "1"),
        ("log_connections", "FALSE"),
        ("log_statement", "ddl"),
        ("default_transaction_isolation", "repeatable read"),
        ("log_filename", "postgresql.log.%Y-%m-%d-%H"),
        ("shared_preload_libraries", "pg_stat_statements,auto_explain"),
        ("timezone", "UTC"),
        ("datestyle", "ISO, DMY"),
        ("search_path", '"$user", public'),
        ("rds.force_ssl", "0"),
        ("rds.global_db_rpo", "20"),
        ("apg_ccm_enabled", "1"),
    ],
)
def test_valid_value_is_accepted_and_read_back(
    call_rds: RdsClient, cluster_parameter_group: str, name: str, value: str
) -> None:
    parameters = [{"ParameterName": name, "ParameterValue": value, "ApplyMethod": "pending-reboot"}]
    call_rds(
        "ModifyDBClusterParameterGroup",
        DBClusterParameterGroupName=cluster_parameter_group,
        Parameters=parameters,
    )
    assert (
        call_rds.describe_parameters(cluster_parameter_group, Source="user")[name]["ParameterValue"] == value
    )


def test_engine_defaults_match_default_group_and_can_be_filtered(call_rds: RdsClient) -> None:
    for level, operation in (
        ("Cluster", "DescribeEngineDefaultClusterParameters"),
        ("", "DescribeEngineDefaultParameters"),
    ):
        defaults = call_rds(operation, DBParameterGroupFamily=FAMILY)["EngineDefaults"]
        assert defaults["DBParameterGroupFamily"] == FAMILY
        in_group = call_rds.describe_parameters(DEFAULT_GROUP, level)
        assert [item["ParameterName"] for item in defaults["Parameters"]] == list(in_group)
        assert not any("ApplyMethod" in item for item in defaults["Parameters"])
        assert (
            expect_error(call_rds, operation, DBParameterGroupFamily="mysql8.0")[0] == "InvalidParameterValue"
        )
        filters = [{"Name": "parameter-name", "Values": ["work_mem"]}]
        filtered = call_rds(operation, DBParameterGroupFamily=FAMILY, Filters=filters)
        assert [item["ParameterName"] for item in filtered["EngineDefaults"]["Parameters"]] == ["work_mem"]


def test_parameter_types_and_ranges_agree_with_pg_settings(call_rds: RdsClient) -> None:
    settings = {row["name"].lower(): row for row in PG_SETTINGS}
    offered = call_rds.describe_parameters(DEFAULT_GROUP)
    assert set(call_rds.describe_parameters(DEFAULT_GROUP, "")) < set(offered)
    for name, item in offered.items():
        row = settings.get(name)
        if row is None or name in ENFORCED_BY_RDSUTILS:  # These have AWS's apply type, not the library's.
            assert name.split(".")[0] in {"rds", "auto_explain", "pg_stat_statements", "apg_ccm_enabled"} or (
                name.startswith("apg_")
            ), name
            continue
        assert (item["ApplyType"] == "static") == (row["context"] == "postmaster"), name
        if row["vartype"] == "bool":
            assert (item["DataType"], item["AllowedValues"]) == ("boolean", "0,1"), name
        if row["vartype"] == "integer":
            low, high = _bounds(item["AllowedValues"])
            assert int(row["min_val"]) <= low <= high <= int(row["max_val"]), name
        if row["vartype"] == "enum":
            assert set(item["AllowedValues"].split(",")) <= set(row["enumvals"]), name


def test_storage_and_replication_settings_are_not_offered_for_aurora(call_rds: RdsClient) -> None:
    offered = call_rds.describe_parameters(DEFAULT_GROUP)
    storage = [
        name for name in offered if name.startswith(("checkpoint", "archive", "recovery_target", "bgwriter"))
    ]
    assert storage == []
    assert not {"fsync", "full_page_writes", "wal_level", "primary_conninfo", "allow_alter_system"} & set(
        offered
    )


def test_default_values_that_lessons_quote_are_correct(call_rds: RdsClient, idle_region: FakeRegion) -> None:
    offered = call_rds.describe_parameters(DEFAULT_GROUP)
    assert offered["max_connections"]["ParameterValue"] == "LEAST({DBInstanceClassMemory/9531392},5000)"
    assert offered["rds.force_ssl"]["ParameterValue"] == "1"
    assert offered["apg_ccm_enabled"]["DataType"] == "boolean"
    assert "apg_ccm_enabled" not in call_rds.describe_parameters(DEFAULT_GROUP, ""), (
        "a cluster-level parameter (FACTS 7.21)"
    )
    idle_region.set_default_version("16.14")
    older = call_rds.describe_parameters("default.aurora-postgresql16")
    assert older["rds.force_ssl"]["ParameterValue"] == "0"


def _bounds(text: str) -> tuple[int, int]:
    low, _, high = text[1:].partition("-")
    return int(text[0] + low), int(high)


def test_unknown_string_setting_is_hidden_but_unknown_integer_is_offered(
    call_rds: RdsClient, idle_region: FakeRegion
) -> None:
    """A later PostgreSQL may add settings. An arbitrary value for a string setting could keep the server from
    starting, whereas a number has a known range.
    """
    text, number = (
        {**row, "name": f"brand_new_{row['vartype']}", "context": "user", "category": "Query Tuning"}
        for row in PG_SETTINGS
        if row["name"] in ("search_path", "work_mem")
    )
    idle_region.set_default_version("17.10", [*PG_SETTINGS, text, number])
    offered = call_rds.describe_parameters(DEFAULT_GROUP)
    assert "brand_new_string" not in offered
    assert offered["brand_new_integer"]["AllowedValues"] == "64-2147483647"


@pytest.mark.parametrize(
    ("value", "is_valid"),
    [("all", True), ("receipt, authorization", True), ("1", True), ("", False), ("some", False)],
)
def test_postgresql_18_log_connections_accepts_lists_and_rejects_invalid(
    call_rds: RdsClient,
    idle_region: FakeRegion,
    cluster_parameter_group: str,
    value: str,
    is_valid: bool,
) -> None:
    settings = [
        {**row, "vartype": "string"} if row["name"] == "log_connections" else row for row in PG_SETTINGS
    ]
    idle_region.set_default_version("17.10", settings)
    parameters = [{"ParameterName": "log_connections", "ParameterValue": value, "ApplyMethod": "immediate"}]
    params = {"DBClusterParameterGroupName": cluster_parameter_group, "Parameters": parameters}
    if is_valid:
        call_rds("ModifyDBClusterParameterGroup", **params)
    else:
        assert expect_error(call_rds, "ModifyDBClusterParameterGroup", **params)[0] == "InvalidParameterValue"


def test_io_method_is_offered_for_rds_instances_but_not_aurora() -> None:
    row = {
        "name": "io_method",
        "vartype": "enum",
        "enumvals": ["sync", "worker", "io_uring"],
        "context": "postmaster",
        "category": "Resource Usage / I/O",
        "unit": None,
        "short_desc": "How asynchronous I/O is done",
    }
    catalogue = ParameterCatalogue("18.6", [*PG_SETTINGS, row])
    parameter = postgresql_parameters(catalogue, RDS_LEVEL)["io_method"]
    assert (parameter.allowed, parameter.static, parameter.modifiable) == ("sync,worker", True, True)
    assert "io_method" not in postgresql_parameters(catalogue, "instance")


@pytest.mark.parametrize("level", ["cluster", RDS_LEVEL])
def test_restrictions_are_offered_only_where_the_library_enforces_them(level: str) -> None:
    without_library = [row for row in PG_SETTINGS if not row["name"].startswith("rds.")]
    offered = postgresql_parameters(ParameterCatalogue("17.10", PG_SETTINGS), level).keys()
    remaining = postgresql_parameters(ParameterCatalogue("16.14", without_library), level).keys()
    assert offered - remaining == {"rds.allowed_extensions", "rds.restrict_password_commands"}

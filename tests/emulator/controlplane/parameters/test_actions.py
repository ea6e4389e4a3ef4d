"""Tests of the actions on cluster and instance parameter groups."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from support.fakes.documents import store_cluster, store_instance
from support.fakes.region import DEFAULT_GROUP, FAMILY, FakeRegion, RdsClient, expect_error

BOTH_LEVELS = pytest.mark.parametrize("level", ["Cluster", ""], ids=["cluster", "instance"])


def name_field(level: str) -> str:
    return f"DB{level}ParameterGroupName"


def create_group(call: RdsClient, level: str, name: str = "Mine", **extra: Any) -> Any:
    params = {name_field(level): name, "DBParameterGroupFamily": FAMILY, "Description": "of a test", **extra}
    return call(f"CreateDB{level}ParameterGroup", **params)[f"DB{level}ParameterGroup"]


def modify_group(call: RdsClient, level: str, name: str, **values: str | tuple[str, str]) -> Any:
    """Set parameters, each to a value or to a pair of value and apply method. `__` in a name stands for a dot."""
    parameters = []
    for parameter, setting in values.items():
        value, method = setting if isinstance(setting, tuple) else (setting, "pending-reboot")
        parameters.append(
            {"ParameterName": parameter.replace("__", "."), "ParameterValue": value, "ApplyMethod": method}
        )
    return call(f"ModifyDB{level}ParameterGroup", **{name_field(level): name}, Parameters=parameters)


@BOTH_LEVELS
def test_group_is_created_described_and_deleted(
    call_rds: RdsClient, idle_region: FakeRegion, level: str
) -> None:
    group = create_group(call_rds, level, Tags=[{"Key": "course", "Value": "aurora"}])
    assert group[name_field(level)] == "mine", "names are stored in lower case"
    arn = group[f"DB{level}ParameterGroupArn"]
    assert arn == idle_region.arn("cluster-pg" if level else "pg", "mine")
    assert "_lab" not in group

    groups = call_rds(f"DescribeDB{level}ParameterGroups")[f"DB{level}ParameterGroups"]
    # The emulator has no cluster parameter groups for RDS for PostgreSQL.
    defaults = [DEFAULT_GROUP] if level else [DEFAULT_GROUP, "default.postgres17"]
    assert [item[name_field(level)] for item in groups] == [*defaults, "mine"]
    only = call_rds(f"DescribeDB{level}ParameterGroups", **{name_field(level): "MINE"})
    assert only[f"DB{level}ParameterGroups"] == [group]
    assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == [
        {"Key": "course", "Value": "aurora"}
    ]

    call_rds(f"DeleteDB{level}ParameterGroup", **{name_field(level): "Mine"})
    assert len(call_rds(f"DescribeDB{level}ParameterGroups")[f"DB{level}ParameterGroups"]) == len(defaults)
    assert idle_region.store.get("Tags", arn) is None


@BOTH_LEVELS
def test_default_group_cannot_be_modified_reset_or_deleted(call_rds: RdsClient, level: str) -> None:
    name = {name_field(level): DEFAULT_GROUP}
    value = [{"ParameterName": "work_mem", "ParameterValue": "8192", "ApplyMethod": "immediate"}]
    assert expect_error(call_rds, f"ModifyDB{level}ParameterGroup", **name, Parameters=value) == (
        "InvalidParameterValue",
        400,
        "Cannot modify a default parameter group.",
    )
    assert expect_error(call_rds, f"ResetDB{level}ParameterGroup", **name, ResetAllParameters=True)[0] == (
        "InvalidParameterValue"
    )
    assert expect_error(call_rds, f"DeleteDB{level}ParameterGroup", **name) == (
        "InvalidDBParameterGroupState",
        400,
        f"Default DB{level}ParameterGroup cannot be deleted: {DEFAULT_GROUP}",
    )


@BOTH_LEVELS
@pytest.mark.parametrize(
    "operation", ["DescribeDB{}Parameters", "DescribeDB{}ParameterGroups", "DeleteDB{}ParameterGroup"]
)
def test_unknown_group_returns_not_found(call_rds: RdsClient, level: str, operation: str) -> None:
    assert expect_error(call_rds, operation.format(level), **{name_field(level): "nobody"}) == (
        "DBParameterGroupNotFound",
        404,
        f"DB{level}ParameterGroup not found: nobody",
    )


@BOTH_LEVELS
def test_create_rejects_duplicate_name_invalid_name_and_unknown_family(
    call_rds: RdsClient, level: str
) -> None:
    create_group(call_rds, level)
    operation = f"CreateDB{level}ParameterGroup"
    params = {"DBParameterGroupFamily": FAMILY, "Description": "x"}
    assert expect_error(call_rds, operation, **{name_field(level): "mine"}, **params)[:2] == (
        "DBParameterGroupAlreadyExists",
        400,
    )
    for bad in ("", "1st", "a--b", "ends-", "with space", "ä", "a" * 256):
        assert (
            expect_error(call_rds, operation, **{name_field(level): bad}, **params)[0]
            == "InvalidParameterValue"
        ), bad
    create_group(call_rds, level, "a" * 255)
    params["DBParameterGroupFamily"] = "aurora-postgresql11"
    code, _, message = expect_error(call_rds, operation, **{name_field(level): "other"}, **params)
    assert code == "InvalidParameterValue"
    assert "aurora-postgresql11 is not a valid parameter group family in this local region" in message


@BOTH_LEVELS
def test_fifty_first_group_exceeds_quota(call_rds: RdsClient, level: str) -> None:
    for number in range(50):
        create_group(call_rds, level, f"g{number}")
    params = {name_field(level): "more", "DBParameterGroupFamily": FAMILY, "Description": "x"}
    assert expect_error(call_rds, f"CreateDB{level}ParameterGroup", **params)[:2] == (
        "DBParameterGroupQuotaExceeded",
        400,
    )


@BOTH_LEVELS
def test_copied_group_has_source_values_and_is_independent(call_rds: RdsClient, level: str) -> None:
    arn = create_group(call_rds, level)[f"DB{level}ParameterGroupArn"]
    modify_group(call_rds, level, "mine", work_mem="8192")

    def copy_params(source: str, target: str) -> dict[str, str]:
        return {
            f"SourceDB{level}ParameterGroupIdentifier": source,
            f"TargetDB{level}ParameterGroupIdentifier": target,
            f"TargetDB{level}ParameterGroupDescription": "a copy",
        }

    operation = f"CopyDB{level}ParameterGroup"
    for number, source in enumerate(("mine", arn)):
        copy = call_rds(operation, **copy_params(source, f"copy{number}"))[f"DB{level}ParameterGroup"]
        assert copy["Description"] == "a copy"
    # API `CopyDBParameterGroup`: "You can't copy a default DB parameter group."
    assert (
        expect_error(call_rds, operation, **copy_params(DEFAULT_GROUP, "copy2"))[0] == "InvalidParameterValue"
    )
    modify_group(call_rds, level, "mine", work_mem="100")
    assert call_rds.describe_parameters("copy0", level)["work_mem"]["ParameterValue"] == "8192"
    assert call_rds.describe_parameters("copy1", level)["work_mem"]["ParameterValue"] == "8192"


def test_group_in_use_cannot_be_deleted(
    call_rds: RdsClient,
    idle_region: FakeRegion,
    cluster_parameter_group: str,
    instance_parameter_group: str,
) -> None:
    store_cluster(idle_region, DBClusterParameterGroup=cluster_parameter_group)
    store_instance(idle_region, group=instance_parameter_group)
    code, status, message = expect_error(
        call_rds, "DeleteDBParameterGroup", DBParameterGroupName=instance_parameter_group
    )
    assert (code, status) == ("InvalidDBParameterGroupState", 400)
    assert message == (
        "One or more database instances are still members of this parameter group its, "
        "so the group cannot be deleted"
    )
    assert (
        expect_error(
            call_rds, "DeleteDBClusterParameterGroup", DBClusterParameterGroupName=cluster_parameter_group
        )[0]
        == code
    )


@BOTH_LEVELS
def test_modified_value_is_described_with_user_source_and_apply_method(
    call_rds: RdsClient, level: str
) -> None:
    create_group(call_rds, level)
    before = call_rds.describe_parameters("mine", level)["work_mem"]
    assert (before["Source"], "ParameterValue" in before) == ("engine-default", False)

    response = modify_group(call_rds, level, "MINE", work_mem=("8192", "immediate"), max_connections="200")
    assert response == {name_field(level): "mine"}

    after = call_rds.describe_parameters("mine", level)
    assert after["work_mem"]["ParameterValue"] == "8192"
    assert (after["work_mem"]["Source"], after["work_mem"]["ApplyMethod"]) == ("user", "immediate")
    assert after["max_connections"]["ApplyMethod"] == "pending-reboot"
    user = call_rds.describe_parameters("mine", level, Source="user")
    assert list(user) == ["max_connections", "work_mem"]
    sources = {
        source: call_rds.describe_parameters("mine", level, Source=source)
        for source in ("system", "engine-default")
    }
    assert len(user) + sum(map(len, sources.values())) == len(after)
    assert "max_connections" not in sources["system"]


@BOTH_LEVELS
def test_describe_parameters_filters_by_name_and_rejects_other_filters(
    call_rds: RdsClient, level: str
) -> None:
    filters = [{"Name": "parameter-name", "Values": ["work_mem", "max_connections", "nothing"]}]
    assert list(call_rds.describe_parameters(DEFAULT_GROUP, level, Filters=filters)) == [
        "max_connections",
        "work_mem",
    ]
    unknown = [{"Name": "colour", "Values": ["red"]}]
    params = {name_field(level): DEFAULT_GROUP}
    assert expect_error(call_rds, f"DescribeDB{level}Parameters", **params, Filters=unknown)[0] == (
        "InvalidParameterValue"
    )
    assert (
        expect_error(call_rds, f"DescribeDB{level}Parameters", **params, Source="me")[0]
        == "InvalidParameterValue"
    )


def test_modify_emits_event_with_aws_wording(
    call_rds: RdsClient, idle_region: FakeRegion, instance_parameter_group: str
) -> None:
    modify_group(call_rds, "", instance_parameter_group, work_mem=("8192", "immediate"))
    event = idle_region.store.events()[-1]
    assert event["Message"] == "Updated parameter work_mem to 8192 with apply method immediate."
    assert (event["SourceType"], event["EventCategories"]) == ("db-parameter-group", ["configuration change"])


def test_static_parameter_rejects_immediate_apply_method(
    call_rds: RdsClient, cluster_parameter_group: str
) -> None:
    parameters = [{"ParameterName": "max_connections", "ParameterValue": "99", "ApplyMethod": "immediate"}]
    for operation in ("ModifyDBClusterParameterGroup", "ResetDBClusterParameterGroup"):
        params = {"DBClusterParameterGroupName": cluster_parameter_group, "Parameters": parameters}
        assert expect_error(call_rds, operation, **params) == (
            "InvalidParameterCombination",
            400,
            "cannot use immediate apply method for static parameter",
        )


def test_one_invalid_parameter_rejects_whole_request(
    call_rds: RdsClient, cluster_parameter_group: str
) -> None:
    with pytest.raises(AwsError):
        modify_group(call_rds, "Cluster", cluster_parameter_group, work_mem="8192", nothing="1")
    assert call_rds.describe_parameters(cluster_parameter_group, Source="user") == {}


def test_modify_accepts_at_most_twenty_parameters(call_rds: RdsClient, cluster_parameter_group: str) -> None:
    """API `ModifyDBParameterGroup`: "A maximum of 20 parameters can be modified in a single request"."""
    names = [item for item in call_rds.describe_parameters(DEFAULT_GROUP) if item.startswith("enable_")]
    assert len(names) > 20
    modify_group(call_rds, "Cluster", cluster_parameter_group, **dict.fromkeys(names[:20], "0"))
    with pytest.raises(AwsError, match="At most 20"):
        modify_group(call_rds, "Cluster", cluster_parameter_group, **dict.fromkeys(names[:21], "0"))
    text = (
        call_rds.model.operation_model("ModifyDBParameterGroup")
        .input_shape.members["Parameters"]
        .documentation
    )
    assert "maximum of 20 parameters" in text


@pytest.mark.parametrize("missing", ["ParameterName", "ParameterValue", "ApplyMethod"])
def test_modify_requires_name_value_and_apply_method(
    call_rds: RdsClient, cluster_parameter_group: str, missing: str
) -> None:
    parameter = {"ParameterName": "work_mem", "ParameterValue": "8192", "ApplyMethod": "immediate"}
    del parameter[missing]
    params = {"DBClusterParameterGroupName": cluster_parameter_group, "Parameters": [parameter]}
    code, _, message = expect_error(call_rds, "ModifyDBClusterParameterGroup", **params)
    assert code == "InvalidParameterValue"
    assert missing in message


def test_modify_and_reset_accept_parameter_with_all_described_fields(
    call_rds: RdsClient, cluster_parameter_group: str
) -> None:
    """CloudFormation sends back every field that it has read, with a new value."""
    group = {"DBClusterParameterGroupName": cluster_parameter_group}
    before = call_rds.describe_parameters(cluster_parameter_group)["shared_preload_libraries"]
    changed = {**before, "ParameterValue": "pg_stat_statements", "ApplyMethod": "pending-reboot"}
    call_rds("ModifyDBClusterParameterGroup", **group, Parameters=[changed])
    after = call_rds.describe_parameters(cluster_parameter_group, Source="user")["shared_preload_libraries"]
    assert after["ParameterValue"] == "pg_stat_statements"
    call_rds("ResetDBClusterParameterGroup", **group, Parameters=[changed])
    assert call_rds.describe_parameters(cluster_parameter_group)["shared_preload_libraries"] == before


@BOTH_LEVELS
def test_reset_clears_named_or_all_parameters_but_rejects_both(call_rds: RdsClient, level: str) -> None:
    create_group(call_rds, level)
    operation = f"ResetDB{level}ParameterGroup"
    modify_group(call_rds, level, "mine", work_mem="8192", geqo="0", max_connections="99")
    one = [{"ParameterName": "geqo", "ApplyMethod": "immediate"}]
    call_rds(operation, **{name_field(level): "mine"}, Parameters=one, ResetAllParameters=False)
    assert list(call_rds.describe_parameters("mine", level, Source="user")) == ["max_connections", "work_mem"]
    assert call_rds(operation, **{name_field(level): "mine"}, ResetAllParameters=True) == {
        name_field(level): "mine"
    }
    assert call_rds.describe_parameters("mine", level, Source="user") == {}
    both = {"ResetAllParameters": True, "Parameters": one}
    assert (
        expect_error(call_rds, operation, **{name_field(level): "mine"}, **both)[0]
        == "InvalidParameterCombination"
    )


def test_reset_without_arguments_clears_instance_group_but_fails_for_cluster_group(
    call_rds: RdsClient, cluster_parameter_group: str, instance_parameter_group: str
) -> None:
    """An instance parameter group resets all parameters by default (API `ResetDBParameterGroup.ResetAllParameters`)."""
    modify_group(call_rds, "", instance_parameter_group, work_mem="8192")
    call_rds("ResetDBParameterGroup", DBParameterGroupName=instance_parameter_group)
    assert call_rds.describe_parameters(instance_parameter_group, "", Source="user") == {}
    params = {"DBClusterParameterGroupName": cluster_parameter_group}
    assert (
        expect_error(call_rds, "ResetDBClusterParameterGroup", **params)[0] == "InvalidParameterCombination"
    )


def test_rds_postgresql_group_has_own_parameters_and_no_cluster_level(
    call_rds: RdsClient, idle_region: FakeRegion
) -> None:
    params = {"DBParameterGroupFamily": "postgres17", "Description": "x"}
    group = call_rds("CreateDBParameterGroup", DBParameterGroupName="pg", **params)["DBParameterGroup"]
    assert group["DBParameterGroupFamily"] == "postgres17"
    default = call_rds.describe_parameters("default.postgres17", "")
    assert call_rds.describe_parameters("pg", "") == default
    # These are cluster-level parameters in Aurora, or are handled by its storage.
    assert {"timezone", "autovacuum", "rds.force_ssl", "checkpoint_timeout", "max_wal_size"} <= set(default)
    assert not [name for name in default if name.startswith("apg_")]
    assert default["shared_buffers"]["ParameterValue"] == "{DBInstanceClassMemory/32768}"
    assert default["fsync"]["IsModifiable"] is False
    modify_group(call_rds, "", "pg", checkpoint_timeout="600", max_standby_streaming_delay="-1")
    code, _, message = expect_error(
        call_rds,
        "ModifyDBParameterGroup",
        DBParameterGroupName="pg",
        Parameters=[{"ParameterName": "apg_ccm_enabled", "ParameterValue": "1", "ApplyMethod": "immediate"}],
    )
    assert (code, "Could not find parameter with name: apg_ccm_enabled" in message) == (
        "InvalidParameterValue",
        True,
    )
    engine = call_rds("DescribeEngineDefaultParameters", DBParameterGroupFamily="postgres17")[
        "EngineDefaults"
    ]
    assert [item["ParameterName"] for item in engine["Parameters"]] == list(default)
    assert (
        call_rds("ListTagsForResource", ResourceName=idle_region.arn("pg", "default.postgres17"))["TagList"]
        == []
    )
    # The emulator has no RDS Multi-AZ DB clusters, so this family has no cluster parameter groups.
    cluster = {"DBClusterParameterGroupName": "no", **params}
    assert expect_error(call_rds, "CreateDBClusterParameterGroup", **cluster)[0] == "InvalidParameterValue"


@BOTH_LEVELS
def test_apply_method_changes_only_with_the_value(call_rds: RdsClient, level: str) -> None:
    """FACTS 3.34."""
    create_group(call_rds, level)
    for value, method, expected in (
        ("8192", "pending-reboot", "pending-reboot"),
        ("8192", "immediate", "pending-reboot"),
        ("16384", "immediate", "immediate"),
        ("16384", "pending-reboot", "immediate"),
    ):
        modify_group(call_rds, level, "mine", work_mem=(value, method))
        parameter = call_rds.describe_parameters("mine", level)["work_mem"]
        assert (parameter["ParameterValue"], parameter["ApplyMethod"]) == (value, expected)


def test_default_value_keeps_its_apply_method(call_rds: RdsClient) -> None:
    """FACTS 3.34."""
    create_group(call_rds, "Cluster")
    modify_group(call_rds, "Cluster", "mine", rds__force_ssl=("1", "immediate"))
    assert call_rds.describe_parameters("mine")["rds.force_ssl"]["ApplyMethod"] == "pending-reboot"


@pytest.mark.parametrize(
    ("family", "name", "value", "message"),
    [
        (
            FAMILY,
            "shared_preload_libraries",
            "pg_stat_statements, pgaudit",
            "AWS allows pgaudit, but it is not offered",
        ),
        (FAMILY, "shared_preload_libraries", "pgaudit,made_up", r"allowed values are: [\w,]+$"),
        (FAMILY, "pgaudit.log", "ddl", "not offered by this local region, which lacks its extension"),
        ("aurora-mysql8.0", "binlog_format", "MIXED", "AWS allows MIXED, but it is not offered"),
    ],
)
def test_refusal_says_whether_the_limit_is_the_labs(
    call_rds: RdsClient, family: str, name: str, value: str, message: str
) -> None:
    create_group(call_rds, "Cluster", DBParameterGroupFamily=family)
    with pytest.raises(AwsError, match=message):
        modify_group(call_rds, "Cluster", "mine", **{name: value})

from __future__ import annotations

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from support.fakes.bare_region import (
    DEFAULT_GROUP,
    FAMILY,
    BareRegion,
    BareRegionClient,
    expect_error,
    store_cluster,
    store_instance,
)

LEVELS = pytest.mark.parametrize("level", ["Cluster", ""], ids=["cluster", "instance"])


def field_of(level: str) -> str:
    return f"DB{level}ParameterGroupName"


def create(call: BareRegionClient, level: str, name: str = "Mine", **more: Any) -> Any:
    asked = {field_of(level): name, "DBParameterGroupFamily": FAMILY, "Description": "of a test", **more}
    return call(f"CreateDB{level}ParameterGroup", **asked)[f"DB{level}ParameterGroup"]


def modify(call: BareRegionClient, level: str, name: str, **values: str | tuple[str, str]) -> Any:
    """Set parameters: a value, or a value with its apply method (`__` stands for a dot)."""
    listed = []
    for parameter, given in values.items():
        value, method = given if isinstance(given, tuple) else (given, "pending-reboot")
        listed.append(
            {"ParameterName": parameter.replace("__", "."), "ParameterValue": value, "ApplyMethod": method}
        )
    return call(f"ModifyDB{level}ParameterGroup", **{field_of(level): name}, Parameters=listed)


@LEVELS
def test_a_group_is_made_shown_and_deleted(
    call_rds: BareRegionClient, bare_region: BareRegion, level: str
) -> None:
    made = create(call_rds, level, Tags=[{"Key": "course", "Value": "aurora"}])
    assert made[field_of(level)] == "mine", "names are stored in lower case"
    arn = made[f"DB{level}ParameterGroupArn"]
    assert arn == bare_region.arn("cluster-pg" if level else "pg", "mine")
    assert "_lab" not in made

    shown = call_rds(f"DescribeDB{level}ParameterGroups")[f"DB{level}ParameterGroups"]
    # RDS for PostgreSQL has no clusters of Aurora's.
    defaults = [DEFAULT_GROUP] if level else [DEFAULT_GROUP, "default.postgres17"]
    assert [item[field_of(level)] for item in shown] == [*defaults, "mine"]
    only = call_rds(f"DescribeDB{level}ParameterGroups", **{field_of(level): "MINE"})
    assert only[f"DB{level}ParameterGroups"] == [made]
    assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == [
        {"Key": "course", "Value": "aurora"}
    ]

    call_rds(f"DeleteDB{level}ParameterGroup", **{field_of(level): "Mine"})
    assert len(call_rds(f"DescribeDB{level}ParameterGroups")[f"DB{level}ParameterGroups"]) == len(defaults)
    assert bare_region.store.get("Tags", arn) is None


@LEVELS
def test_the_default_group_exists_and_cannot_be_changed(call_rds: BareRegionClient, level: str) -> None:
    name = {field_of(level): DEFAULT_GROUP}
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


@LEVELS
@pytest.mark.parametrize(
    "operation", ["DescribeDB{}Parameters", "DescribeDB{}ParameterGroups", "DeleteDB{}ParameterGroup"]
)
def test_a_group_that_is_not_there(call_rds: BareRegionClient, level: str, operation: str) -> None:
    assert expect_error(call_rds, operation.format(level), **{field_of(level): "nobody"}) == (
        "DBParameterGroupNotFound",
        404,
        f"DB{level}ParameterGroup not found: nobody",
    )


@LEVELS
def test_names_families_and_doubles_are_checked(call_rds: BareRegionClient, level: str) -> None:
    create(call_rds, level)
    operation = f"CreateDB{level}ParameterGroup"
    asked = {"DBParameterGroupFamily": FAMILY, "Description": "x"}
    assert expect_error(call_rds, operation, **{field_of(level): "mine"}, **asked)[:2] == (
        "DBParameterGroupAlreadyExists",
        400,
    )
    for bad in ("", "1st", "a--b", "ends-", "with space", "ä", "a" * 256):
        assert (
            expect_error(call_rds, operation, **{field_of(level): bad}, **asked)[0] == "InvalidParameterValue"
        ), bad
    create(call_rds, level, "a" * 255)
    asked["DBParameterGroupFamily"] = "aurora-postgresql9"
    code, _, message = expect_error(call_rds, operation, **{field_of(level): "other"}, **asked)
    assert (code, message) == (
        "InvalidParameterValue",
        "ParameterGroupFamily aurora-postgresql9 is not a valid parameter group family",
    )


@LEVELS
def test_at_most_fifty_groups(call_rds: BareRegionClient, level: str) -> None:
    for number in range(50):
        create(call_rds, level, f"g{number}")
    asked = {field_of(level): "more", "DBParameterGroupFamily": FAMILY, "Description": "x"}
    assert expect_error(call_rds, f"CreateDB{level}ParameterGroup", **asked)[:2] == (
        "DBParameterGroupQuotaExceeded",
        400,
    )


@LEVELS
def test_a_copy_has_the_values_and_goes_its_own_way(call_rds: BareRegionClient, level: str) -> None:
    arn = create(call_rds, level)[f"DB{level}ParameterGroupArn"]
    modify(call_rds, level, "mine", work_mem="8192")

    def wanted(source: str, target: str) -> dict[str, str]:
        return {
            f"SourceDB{level}ParameterGroupIdentifier": source,
            f"TargetDB{level}ParameterGroupIdentifier": target,
            f"TargetDB{level}ParameterGroupDescription": "a copy",
        }

    operation = f"CopyDB{level}ParameterGroup"
    for number, source in enumerate(("mine", arn)):
        copy = call_rds(operation, **wanted(source, f"copy{number}"))[f"DB{level}ParameterGroup"]
        assert copy["Description"] == "a copy"
    # API `CopyDBParameterGroup`: "You can't copy a default DB parameter group."
    assert expect_error(call_rds, operation, **wanted(DEFAULT_GROUP, "copy2"))[0] == "InvalidParameterValue"
    modify(call_rds, level, "mine", work_mem="100")
    assert call_rds.describe_parameters("copy0", level)["work_mem"]["ParameterValue"] == "8192"
    assert call_rds.describe_parameters("copy1", level)["work_mem"]["ParameterValue"] == "8192"


def test_a_group_in_use_is_not_deleted(
    call_rds: BareRegionClient,
    bare_region: BareRegion,
    cluster_parameter_group: str,
    instance_parameter_group: str,
) -> None:
    store_cluster(bare_region, DBClusterParameterGroup=cluster_parameter_group)
    store_instance(bare_region, group=instance_parameter_group)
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


@LEVELS
def test_a_value_is_kept_with_its_method(
    call_rds: BareRegionClient, bare_region: BareRegion, level: str
) -> None:
    create(call_rds, level)
    before = call_rds.describe_parameters("mine", level)["work_mem"]
    assert (before["Source"], "ParameterValue" in before) == ("engine-default", False)

    answer = modify(call_rds, level, "MINE", work_mem=("8192", "immediate"), max_connections="200")
    assert answer == {field_of(level): "mine"}
    assert bare_region.changed_groups == [(f"DB{level}ParameterGroup", "mine")]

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


@LEVELS
def test_the_filter_by_name_and_no_other(call_rds: BareRegionClient, level: str) -> None:
    wanted = [{"Name": "parameter-name", "Values": ["work_mem", "max_connections", "nothing"]}]
    assert list(call_rds.describe_parameters(DEFAULT_GROUP, level, Filters=wanted)) == [
        "max_connections",
        "work_mem",
    ]
    unknown = [{"Name": "colour", "Values": ["red"]}]
    asked = {field_of(level): DEFAULT_GROUP}
    assert expect_error(call_rds, f"DescribeDB{level}Parameters", **asked, Filters=unknown)[0] == (
        "InvalidParameterValue"
    )
    assert (
        expect_error(call_rds, f"DescribeDB{level}Parameters", **asked, Source="me")[0]
        == "InvalidParameterValue"
    )


def test_an_events_text_is_aws_own(
    call_rds: BareRegionClient, bare_region: BareRegion, instance_parameter_group: str
) -> None:
    modify(call_rds, "", instance_parameter_group, work_mem=("8192", "immediate"))
    event = bare_region.store.events()[-1]
    assert event["Message"] == "Updated parameter work_mem to 8192 with apply method immediate."
    assert (event["SourceType"], event["EventCategories"]) == ("db-parameter-group", ["configuration change"])


def test_a_static_parameter_waits_for_a_reboot(
    call_rds: BareRegionClient, cluster_parameter_group: str
) -> None:
    parameters = [{"ParameterName": "max_connections", "ParameterValue": "99", "ApplyMethod": "immediate"}]
    for operation in ("ModifyDBClusterParameterGroup", "ResetDBClusterParameterGroup"):
        asked = {"DBClusterParameterGroupName": cluster_parameter_group, "Parameters": parameters}
        assert expect_error(call_rds, operation, **asked) == (
            "InvalidParameterCombination",
            400,
            "cannot use immediate apply method for static parameter",
        )


def test_one_bad_parameter_and_nothing_is_set(
    call_rds: BareRegionClient, cluster_parameter_group: str, bare_region: BareRegion
) -> None:
    with pytest.raises(AwsError):
        modify(call_rds, "Cluster", cluster_parameter_group, work_mem="8192", nothing="1")
    assert call_rds.describe_parameters(cluster_parameter_group, Source="user") == {}
    assert bare_region.changed_groups == []


def test_at_most_twenty_parameters_a_call(call_rds: BareRegionClient, cluster_parameter_group: str) -> None:
    """API `ModifyDBParameterGroup`: "A maximum of 20 parameters can be modified in a single request"."""
    names = [item for item in call_rds.describe_parameters(DEFAULT_GROUP) if item.startswith("enable_")]
    assert len(names) > 20
    modify(call_rds, "Cluster", cluster_parameter_group, **dict.fromkeys(names[:20], "0"))
    with pytest.raises(AwsError, match="At most 20"):
        modify(call_rds, "Cluster", cluster_parameter_group, **dict.fromkeys(names[:21], "0"))
    text = (
        call_rds.model.operation_model("ModifyDBParameterGroup")
        .input_shape.members["Parameters"]
        .documentation
    )
    assert "maximum of 20 parameters" in text


@pytest.mark.parametrize("missing", ["ParameterName", "ParameterValue", "ApplyMethod"])
def test_name_value_and_method_are_needed(
    call_rds: BareRegionClient, cluster_parameter_group: str, missing: str
) -> None:
    parameter = {"ParameterName": "work_mem", "ParameterValue": "8192", "ApplyMethod": "immediate"}
    del parameter[missing]
    asked = {"DBClusterParameterGroupName": cluster_parameter_group, "Parameters": [parameter]}
    code, _, message = expect_error(call_rds, "ModifyDBClusterParameterGroup", **asked)
    assert code == "InvalidParameterValue"
    assert missing in message


def test_a_parameter_is_taken_as_it_was_shown(
    call_rds: BareRegionClient, cluster_parameter_group: str
) -> None:
    """CloudFormation sends back all that it has read of one, with another value."""
    group = {"DBClusterParameterGroupName": cluster_parameter_group}
    before = call_rds.describe_parameters(cluster_parameter_group)["shared_preload_libraries"]
    changed = {**before, "ParameterValue": "pg_stat_statements", "ApplyMethod": "pending-reboot"}
    call_rds("ModifyDBClusterParameterGroup", **group, Parameters=[changed])
    found = call_rds.describe_parameters(cluster_parameter_group, Source="user")["shared_preload_libraries"]
    assert found["ParameterValue"] == "pg_stat_statements"
    call_rds("ResetDBClusterParameterGroup", **group, Parameters=[changed])
    assert call_rds.describe_parameters(cluster_parameter_group)["shared_preload_libraries"] == before


@LEVELS
def test_resetting_some_or_all(call_rds: BareRegionClient, level: str) -> None:
    create(call_rds, level)
    operation = f"ResetDB{level}ParameterGroup"
    modify(call_rds, level, "mine", work_mem="8192", geqo="0", max_connections="99")
    one = [{"ParameterName": "geqo", "ApplyMethod": "immediate"}]
    call_rds(operation, **{field_of(level): "mine"}, Parameters=one, ResetAllParameters=False)
    assert list(call_rds.describe_parameters("mine", level, Source="user")) == ["max_connections", "work_mem"]
    assert call_rds(operation, **{field_of(level): "mine"}, ResetAllParameters=True) == {
        field_of(level): "mine"
    }
    assert call_rds.describe_parameters("mine", level, Source="user") == {}
    both = {"ResetAllParameters": True, "Parameters": one}
    assert (
        expect_error(call_rds, operation, **{field_of(level): "mine"}, **both)[0]
        == "InvalidParameterCombination"
    )


def test_resetting_without_saying_what(
    call_rds: BareRegionClient, cluster_parameter_group: str, instance_parameter_group: str
) -> None:
    """API `ResetDBParameterGroup.ResetAllParameters`: an instance's group resets all by default."""
    modify(call_rds, "", instance_parameter_group, work_mem="8192")
    call_rds("ResetDBParameterGroup", DBParameterGroupName=instance_parameter_group)
    assert call_rds.describe_parameters(instance_parameter_group, "", Source="user") == {}
    asked = {"DBClusterParameterGroupName": cluster_parameter_group}
    assert expect_error(call_rds, "ResetDBClusterParameterGroup", **asked)[0] == "InvalidParameterCombination"


def test_a_group_of_rds_for_postgresql(call_rds: BareRegionClient, bare_region: BareRegion) -> None:
    asked = {"DBParameterGroupFamily": "postgres17", "Description": "x"}
    made = call_rds("CreateDBParameterGroup", DBParameterGroupName="pg", **asked)["DBParameterGroup"]
    assert made["DBParameterGroupFamily"] == "postgres17"
    default = call_rds.describe_parameters("default.postgres17", "")
    assert call_rds.describe_parameters("pg", "") == default
    # What a cluster decides for Aurora is the instance's own here; what Aurora's storage does is a server's.
    assert {"timezone", "autovacuum", "rds.force_ssl", "checkpoint_timeout", "max_wal_size"} <= set(default)
    assert not [name for name in default if name.startswith("apg_")]
    assert default["shared_buffers"]["ParameterValue"] == "{DBInstanceClassMemory/32768}"
    assert default["fsync"]["IsModifiable"] is False
    modify(call_rds, "", "pg", checkpoint_timeout="600", max_standby_streaming_delay="-1")
    code, _, message = expect_error(
        call_rds,
        "ModifyDBParameterGroup",
        DBParameterGroupName="pg",
        Parameters=[{"ParameterName": "apg_ccm_enabled", "ParameterValue": "1", "ApplyMethod": "immediate"}],
    )
    assert (code, message) == ("InvalidParameterValue", "Could not find parameter with name: apg_ccm_enabled")
    engine = call_rds("DescribeEngineDefaultParameters", DBParameterGroupFamily="postgres17")[
        "EngineDefaults"
    ]
    assert [item["ParameterName"] for item in engine["Parameters"]] == list(default)
    assert (
        call_rds("ListTagsForResource", ResourceName=bare_region.arn("pg", "default.postgres17"))["TagList"]
        == []
    )
    # There are no Multi-AZ DB clusters of RDS here.
    cluster = {"DBClusterParameterGroupName": "no", **asked}
    assert expect_error(call_rds, "CreateDBClusterParameterGroup", **cluster)[0] == "InvalidParameterValue"

"""Tests that each Describe action accepts the filters that AWS documents, and rejects others."""

import re
from collections.abc import Iterator
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.dispatch import provider_method_name
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api_coverage import action_support
from aurora_lab.emulator.controlplane.rds_api import empty_lists
from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider
from support.fakes.region import FakeRegion, start_fake_region

REQUIRED_PARAMS: dict[str, dict[str, str]] = {
    "DescribeDBClusterBacktracks": {"DBClusterIdentifier": "shop"},
    "DescribeDBClusterParameters": {"DBClusterParameterGroupName": "default.aurora-postgresql17"},
    "DescribeDBLogFiles": {"DBInstanceIdentifier": "shop-1"},
    "DescribeDBParameters": {"DBParameterGroupName": "default.aurora-postgresql17"},
    "DescribeDBProxyTargetGroups": {"DBProxyName": "px"},
    "DescribeDBProxyTargets": {"DBProxyName": "px"},
    "DescribeEngineDefaultClusterParameters": {"DBParameterGroupFamily": "aurora-postgresql17"},
    "DescribeEngineDefaultParameters": {"DBParameterGroupFamily": "aurora-postgresql17"},
    "DescribeOrderableDBInstanceOptions": {"Engine": "aurora-postgresql"},
}
FILTER_NAME_PATTERN = re.compile(r"<li>\s*<p>\s*<code>([a-z][a-z0-9-]+)</code>(?!\s*</p>)")
"""Matches a filter name in the API documentation, where a description follows it."""
FILTER_VALUES = {"active", "creating", "retained"}
"""Filter values that the pattern matches, too."""


def documented_filters() -> dict[str, list[str]]:
    """Return the filter names by operation. The list is empty where AWS documents no support for filters."""
    model = service_model("rds")
    shapes: dict[str, Any] = {name: model.operation_model(name).input_shape for name in action_support("rds")}
    return {
        name: [
            filter_name
            for filter_name in FILTER_NAME_PATTERN.findall(shape.members["Filters"].documentation)
            if filter_name not in FILTER_VALUES
        ]
        for name, shape in shapes.items()
        if name.startswith("Describe")
        and shape is not None
        and "Filters" in shape.members
        # Skip actions that always return an empty list.
        and getattr(RdsProvider, provider_method_name(name)).__module__ != empty_lists.__name__
    }


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRegion]:
    with start_fake_region(tmp_path_factory.mktemp("region")) as fake:
        fake.create_cluster("shop")
        yield fake


@pytest.mark.parametrize("operation", documented_filters())
def test_documented_filters_are_accepted_and_unknown_filter_is_rejected(
    region: FakeRegion, operation: str
) -> None:
    params = REQUIRED_PARAMS.get(operation, {})
    for name in documented_filters()[operation]:
        region.rds(operation, **params, Filters=[{"Name": name, "Values": ["nothing"]}])
    with pytest.raises(AwsError, match="Unrecognized filter name: colour"):
        region.rds(operation, **params, Filters=[{"Name": "colour", "Values": ["red"]}])


@pytest.mark.parametrize("operation", [name for name, filters in documented_filters().items() if filters])
def test_filter_without_values_is_rejected(region: FakeRegion, operation: str) -> None:
    for name in documented_filters()[operation]:
        filters = [{"Name": name, "Values": []}]
        code, message = region.rds.expect_error(
            operation, **REQUIRED_PARAMS.get(operation, {}), Filters=filters
        )
        assert (code, message.endswith("must not be empty.")) == ("InvalidParameterCombination", True)


@pytest.mark.parametrize(
    ("operation", "name", "resource"),
    [
        ("DescribeDBInstances", "db-instance-id", "snapshot:shop-1"),
        ("DescribeDBInstances", "db-instance-id", "db:"),
        ("DescribeDBInstances", "db-cluster-id", "db:shop-1"),
        ("DescribeDBSnapshots", "db-instance-id", "snapshot:shop-1"),
        ("DescribeDBClusters", "db-cluster-id", "cluster-snapshot:shop"),
    ],
)
def test_identifier_filter_rejects_wildcard_and_arn_of_other_type(
    region: FakeRegion, operation: str, name: str, resource: str
) -> None:
    for value in (f"arn:aws:rds:{region.name}:{region.account}:{resource}", "shop*"):
        code, message = region.rds.expect_error(operation, Filters=[{"Name": name, "Values": [value]}])
        assert code == "InvalidParameterValue"
        assert message.startswith(f"The parameter Filter: {name} is not a valid identifier.")


@pytest.mark.parametrize(("kind", "name"), [("DBInstance", "shop-1"), ("DBCluster", "shop")])
def test_filters_also_apply_when_identifier_is_given(region: FakeRegion, kind: str, name: str) -> None:
    def request(filter_name: str, value: str) -> dict[str, Any]:
        return {f"{kind}Identifier": name, "Filters": [{"Name": filter_name, "Values": [value]}]}

    operation = f"Describe{kind}s"
    assert len(region.rds(operation, **request("engine", "aurora-postgresql"))[f"{kind}s"]) == 1
    assert region.rds.expect_error(operation, **request("engine", "aurora-mysql"))[0].startswith(
        f"{kind}NotFound"
    )
    assert region.rds.expect_error(operation, **request("colour", "red"))[0] == "InvalidParameterValue"

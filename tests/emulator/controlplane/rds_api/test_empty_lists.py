"""Tests that Describe actions for unsupported resource types return empty lists instead of errors."""

from collections.abc import Iterator

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api_coverage import action_support
from support.fakes.region import FakeRegion, start_fake_region


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRegion]:
    with start_fake_region(tmp_path_factory.mktemp("region")) as fake:
        yield fake


def test_every_rds_describe_action_is_supported() -> None:
    assert [
        name
        for name, is_supported in action_support("rds").items()
        if name[:8] == "Describe" and not is_supported
    ] == []


@pytest.mark.parametrize(
    ("operation", "identifier_param", "fault"),
    [
        (
            "DescribeDBCapacityReservations",
            "DBCapacityReservationIdentifier",
            "DBCapacityReservationNotFound",
        ),
        ("DescribeDBInstanceAutomatedBackups", "DbiResourceId", "DBInstanceAutomatedBackupNotFound"),
        ("DescribeDBRecommendations", None, ""),
        ("DescribeDBSecurityGroups", "DBSecurityGroupName", "DBSecurityGroupNotFound"),
        ("DescribeDBShardGroups", "DBShardGroupIdentifier", "DBShardGroupNotFound"),
        ("DescribeDBSnapshotTenantDatabases", "DBSnapshotIdentifier", "DBSnapshotNotFound"),
        ("DescribeExportTasks", "ExportTaskIdentifier", "ExportTaskNotFound"),
        ("DescribeIntegrations", "IntegrationIdentifier", "IntegrationNotFoundFault"),
        ("DescribeReservedDBInstances", "ReservedDBInstanceId", "ReservedDBInstanceNotFound"),
        (
            "DescribeReservedDBInstancesOfferings",
            "ReservedDBInstancesOfferingId",
            "ReservedDBInstancesOfferingNotFound",
        ),
        ("DescribeTenantDatabases", "DBInstanceIdentifier", "DBInstanceNotFound"),
    ],
)
def test_describe_returns_empty_list_and_not_found_for_identifier(
    region: FakeRegion, operation: str, identifier_param: str | None, fault: str
) -> None:
    shape = service_model("rds").operation_model(operation).output_shape
    assert shape is not None
    (name,) = (name for name, member in shape.members.items() if member.type_name == "list")
    assert region.rds(operation) == {name: []}
    if identifier_param is not None:
        with pytest.raises(AwsError) as caught:
            region.rds(operation, **{identifier_param: "nothing"})
        assert caught.value.code.startswith(fault)


def test_backtrack_and_option_lists_are_empty_and_unknown_cluster_is_not_found(region: FakeRegion) -> None:
    region.create_cluster("shop", instances=0)
    assert region.rds("DescribeDBClusterBacktracks", DBClusterIdentifier="shop") == {
        "DBClusterBacktracks": []
    }
    with pytest.raises(AwsError, match="DBClusterNotFoundFault"):
        region.rds("DescribeDBClusterBacktracks", DBClusterIdentifier="other")
    assert region.rds("DescribeOptionGroupOptions", EngineName="postgres") == {"OptionGroupOptions": []}

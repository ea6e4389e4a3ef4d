"""Lists of what nobody can have here: programs that only look find nothing, and no error."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api_coverage import action_support
from support.fakes.region import FakeRegion, start_fake_region


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRegion]:
    with start_fake_region(tmp_path_factory.mktemp("region")) as found:
        yield found


def test_rds_answers_each_list() -> None:
    assert [
        name for name, is_here in action_support("rds").items() if name[:8] == "Describe" and not is_here
    ] == []


@pytest.mark.parametrize(
    ("operation", "asked", "fault"),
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
def test_it_is_empty_and_what_is_named_is_not_there(
    region: FakeRegion, operation: str, asked: str | None, fault: str
) -> None:
    shape = service_model("rds").operation_model(operation).output_shape
    assert shape is not None
    (name,) = (name for name, member in shape.members.items() if member.type_name == "list")
    assert region.rds(operation) == {name: []}
    if asked is not None:
        with pytest.raises(AwsError) as caught:
            region.rds(operation, **{asked: "nothing"})
        assert caught.value.code.startswith(fault)


def test_what_is_asked_of_something_wants_it_to_be_there(region: FakeRegion) -> None:
    region.create_cluster("shop", instances=0)
    assert region.rds("DescribeDBClusterBacktracks", DBClusterIdentifier="shop") == {
        "DBClusterBacktracks": []
    }
    with pytest.raises(AwsError, match="DBClusterNotFoundFault"):
        region.rds("DescribeDBClusterBacktracks", DBClusterIdentifier="other")
    assert region.rds("DescribeOptionGroupOptions", EngineName="postgres") == {"OptionGroupOptions": []}

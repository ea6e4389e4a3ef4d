"""Tests of describing and applying pending maintenance actions."""

from aurora_lab.emulator.controlplane.clusters.maintenance_actions import MAINTENANCE_ACTIONS, OPT_IN_TYPES
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, MYSQL_VERSIONS, STRICT_VERSION
from support.fakes.documents import store_cluster
from support.fakes.region import FakeRegion, RdsClient, expect_error, parameter_documentation


def test_newest_version_has_no_pending_maintenance_to_describe_or_apply(
    call_rds: RdsClient, idle_region: FakeRegion
) -> None:
    newest = {"Engine": "aurora-postgresql", "EngineVersion": idle_region.engines.offered_versions()[-1]}
    arn = store_cluster(idle_region, **newest)["DBClusterArn"]
    assert call_rds("DescribePendingMaintenanceActions")["PendingMaintenanceActions"] == []
    filters = [{"Name": "db-cluster-id", "Values": ["c1"]}]
    params = {"ResourceIdentifier": arn, "Filters": filters}
    assert call_rds("DescribePendingMaintenanceActions", **params)["PendingMaintenanceActions"] == []
    gone = idle_region.arn("db", "nobody")
    not_found = ("ResourceNotFoundFault", 404)
    assert (
        expect_error(call_rds, "DescribePendingMaintenanceActions", ResourceIdentifier=gone)[:2] == not_found
    )
    defaults = {"ResourceIdentifier": arn, "ApplyAction": "system-update", "OptInType": "immediate"}
    assert expect_error(call_rds, "ApplyPendingMaintenanceAction", **defaults)[:2] == not_found
    for invalid in ({"ApplyAction": "paint"}, {"OptInType": "never"}):
        params = {**defaults, **invalid}
        assert expect_error(call_rds, "ApplyPendingMaintenanceAction", **params)[0] == "InvalidParameterValue"
    for member, known in (("ApplyAction", MAINTENANCE_ACTIONS), ("OptInType", OPT_IN_TYPES)):
        text = parameter_documentation(call_rds, "ApplyPendingMaintenanceAction", member)
        assert all(value in text for value in known)


def test_mysql_cluster_is_offered_only_a_newer_minor_version(
    call_rds: RdsClient, idle_region: FakeRegion
) -> None:
    fields = {"Engine": "aurora-mysql", "Status": "available", "PendingModifiedValues": {}, "_lab": {}}
    arns = {
        version: store_cluster(idle_region, f"c{number}", EngineVersion=version, **fields)["DBClusterArn"]
        for number, version in enumerate(MYSQL_VERSIONS)
    }
    action = {"Action": "db-upgrade", "Description": f"Upgrade to Aurora MySQL {DEFAULT_VERSION}"}
    assert call_rds("DescribePendingMaintenanceActions")["PendingMaintenanceActions"] == [
        {"ResourceIdentifier": arns[STRICT_VERSION], "PendingMaintenanceActionDetails": [action]}
    ]

"""A flag that is sent with its default value is the same as none, and the other value makes a difference.

SDKs omit flags, but Terraform and CloudFormation send them with either value.
"""

import inspect
from annotationlib import Format
from contextlib import ExitStack, suppress
from unittest.mock import patch

import pytest
import time_machine
from botocore import xform_name

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.global_databases.links import get_replication_links
from aurora_lab.emulator.controlplane.store import Store
from support.api.operations import documented_model
from support.fakes.read_back import AURORA, TAGS
from support.fakes.region import open_other_region, start_fake_region
from support.waiting import eventually

ARN = "arn:aws:rds:us-west-2:123456789012"
SHOP = {"DBClusterIdentifier": "shop"}
PG = {"DBInstanceIdentifier": "pg"}
WORLD = {"GlobalClusterIdentifier": "world"}
TO_SECONDARY = {**WORLD, "TargetDbClusterIdentifier": "arn:aws:rds:eu-west-1:123456789012:cluster:far"}
NEW_GLOBAL = {"GlobalClusterIdentifier": "new", "Engine": AURORA}
RESIZE = {"DBInstanceClass": "db.r6g.xlarge"}
CASES = [
    ("FailoverGlobalCluster", "AllowDataLoss", False, TO_SECONDARY),
    ("ModifyDBCluster", "ApplyImmediately", False, {**SHOP, "NewDBClusterIdentifier": "new"}),
    ("ModifyDBInstance", "ApplyImmediately", False, {"DBInstanceIdentifier": "shop-1", **RESIZE}),
    ("ModifyDBInstance", "ApplyImmediately", False, {**PG, **RESIZE}),
    ("RebootDBInstance", "ForceFailover", False, PG),
    ("RebootDBInstance", "ForceFailover", False, {"DBInstanceIdentifier": "shop-1"}),
    ("DeleteDBInstance", "SkipFinalSnapshot", False, PG),
    ("DeleteDBCluster", "SkipFinalSnapshot", False, {"DBClusterIdentifier": "empty"}),
    (
        "DeleteDBCluster",
        "DeleteAutomatedBackups",
        True,
        {"DBClusterIdentifier": "empty", "SkipFinalSnapshot": True},
    ),
    (
        "RestoreDBClusterToPointInTime",
        "UseLatestRestorableTime",
        False,
        {"SourceDBClusterIdentifier": "shop", "DBClusterIdentifier": "new"},
    ),
    (
        "RestoreDBInstanceToPointInTime",
        "UseLatestRestorableTime",
        False,
        {"SourceDBInstanceIdentifier": "pg", "TargetDBInstanceIdentifier": "new"},
    ),
    (
        "CopyDBClusterSnapshot",
        "CopyTags",
        False,
        {"SourceDBClusterSnapshotIdentifier": "saved", "TargetDBClusterSnapshotIdentifier": "new"},
    ),
    (
        "CopyDBSnapshot",
        "CopyTags",
        False,
        {"SourceDBSnapshotIdentifier": "saved", "TargetDBSnapshotIdentifier": "new"},
    ),
    ("ResetDBClusterParameterGroup", "ResetAllParameters", False, {"DBClusterParameterGroupName": "own"}),
    ("ResetDBParameterGroup", "ResetAllParameters", True, {"DBParameterGroupName": "own"}),
    ("DescribeDBEngineVersions", "DefaultOnly", False, {"Engine": AURORA}),
    ("DescribeDBEngineVersions", "ListSupportedCharacterSets", False, {"Engine": AURORA}),
    ("DescribeServerlessV2PlatformVersions", "DefaultOnly", False, {}),
    (
        "DescribeOrderableDBInstanceOptions",
        "Vpc",
        True,
        {"Engine": AURORA, "DBInstanceClass": "db.r6g.large"},
    ),
    ("DeleteDBCluster", "DeleteDBInstances", False, {**SHOP, "SkipFinalSnapshot": True}),
    ("ModifyGlobalCluster", "DeletionProtection", False, WORLD),
    ("CreateGlobalCluster", "StorageEncrypted", False, NEW_GLOBAL),
    ("ModifyCertificates", "RemoveCustomerOverride", False, {"CertificateIdentifier": "rds-ca-rsa4096-g1"}),
    ("CreateGlobalCluster", "DeletionProtection", False, NEW_GLOBAL),
]
"""The operation, a flag, its default, and a request in which the flag matters."""
WITHOUT_EFFECT = {
    ("DescribeDBClusterSnapshots", "IncludePublic"),
    ("DescribeDBClusterSnapshots", "IncludeShared"),
    ("FailoverGlobalCluster", "Switchover"),
    ("ModifyGlobalCluster", "AllowMajorVersionUpgrade"),
}
"""The lab has one account and doesn't upgrade global databases, and only AllowDataLoss prevents a switchover."""
TESTED_WITH_THEIR_RESOURCE = {
    ("BacktrackDBCluster", "Force"),
    ("BacktrackDBCluster", "UseEarliestTimeOnPointInTimeUnavailable"),
    ("CreateEventSubscription", "Enabled"),
    ("DeleteBlueGreenDeployment", "DeleteTarget"),
    ("ModifyEventSubscription", "Enabled"),
}


class Undo(Exception):  # noqa: N818 - not an error
    pass


@pytest.fixture(scope="module")
def regions(tmp_path_factory):
    """Two Regions in which only requests change anything."""
    with start_fake_region(tmp_path_factory.mktemp("flags")) as first:
        other = open_other_region(first)
        first.create_cluster("shop")
        first.create_cluster("empty", instances=0)
        first.create_cluster("near")
        first.create_rds_instance()
        first.rds("CreateDBClusterSnapshot", **SHOP, DBClusterSnapshotIdentifier="saved", Tags=TAGS)
        first.rds("CreateDBSnapshot", **PG, DBSnapshotIdentifier="saved", Tags=TAGS)
        family = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "-"}
        first.rds("CreateDBClusterParameterGroup", DBClusterParameterGroupName="own", **family)
        first.rds("CreateDBParameterGroup", DBParameterGroupName="own", **family)
        first.rds("CreateGlobalCluster", **WORLD, SourceDBClusterIdentifier=f"{ARN}:cluster:near")
        first.wait_for_snapshot("saved")
        eventually(
            lambda: first.store.get("DBClusterSnapshot", "saved")["Status"] == "available", "it is taken"
        )
        first.wait_for_instance()
        first.wait_for_status("shop")
        first.wait_for_status("near")
        for region in (first, other):
            region.stop_controllers()
        # Fake servers can't replicate, so the secondary cluster is only marked as available.
        other.rds("CreateDBCluster", DBClusterIdentifier="far", Engine=AURORA, **WORLD)
        other.update_document("DBCluster", "far", lambda item: item.update(Status="available"))
        other.add_instance("far", "far-1")
        other.update_document("DBInstance", "far-1", lambda item: item.update(DBInstanceStatus="available"))
        yield first, other


def try_request(regions, operation, params):
    """Return a request's error, or its response and the documents that it leaves. Then undo it."""
    first = regions[0]
    with suppress(Undo), ExitStack() as stack:
        stack.enter_context(patch("secrets.choice", min))
        stack.enter_context(patch.object(first, "allocate_port", lambda: 1))
        stack.enter_context(patch.object(get_replication_links(first), "is_streaming", return_value=True))
        for region in regions:
            stack.enter_context(Store.transaction(region.store))
        try:
            response = first.rds(operation, **params)
            outcome = (
                response,
                [region.store._db.execute("SELECT * FROM resource").fetchall() for region in regions],
            )
        except AwsError as error:
            outcome = error.code, error.message
        raise Undo
    return outcome


@pytest.mark.parametrize(
    ("operation", "flag", "default", "params"), CASES, ids=[f"{case[0]}-{case[1]}" for case in CASES]
)
def test_only_the_value_other_than_the_default_changes_the_outcome(regions, operation, flag, default, params):
    with time_machine.travel(regions[0].now(), tick=False):
        omitted = try_request(regions, operation, params)
        assert try_request(regions, operation, {**params, flag: default}) == omitted
        assert try_request(regions, operation, {**params, flag: not default}) != omitted


def test_every_flag_that_an_action_names_has_a_case(regions):
    model = documented_model()
    flags = {
        (operation, name)
        for operation in model.operation_names
        if (action := getattr(regions[0].rds.provider, xform_name(operation), None))
        for name, parameter in inspect.signature(action, annotation_format=Format.STRING).parameters.items()
        if str(parameter.annotation).startswith("bool")
    }
    assert sorted(flags - WITHOUT_EFFECT - TESTED_WITH_THEIR_RESOURCE - {case[:2] for case in CASES}) == []

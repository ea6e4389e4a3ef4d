"""The estimate for a resource on AWS agrees with the billing model, for every product and option."""

from fractions import Fraction

import pytest

from aurora_lab.course.real_aws import resource_kinds as kinds
from aurora_lab.course.real_aws.costs import estimate_cost, format_total_cost
from aurora_lab.models.billing import HOURS_PER_MONTH, bill, bill_rds_instance
from aurora_lab.models.curves import Curve
from aurora_lab.models.price_book import price_book
from aurora_lab.models.usage import (
    ClusterUsage,
    InstanceSpan,
    InstanceUsage,
    RdsInstanceUsage,
    ServerlessUsage,
)

CLASS = "db.r6g.large"
RUNNING = (InstanceSpan(Fraction(0), None, CLASS),)
GB = 30
ACUS = 4


def hourly_bill(usage):
    compute = bill_rds_instance if isinstance(usage, RdsInstanceUsage) else bill
    return pytest.approx(float(compute(price_book(), usage, 0, HOURS_PER_MONTH).total / HOURS_PER_MONTH))


@pytest.mark.parametrize("multi_az", [False, True])
@pytest.mark.parametrize(("status", "spans"), [("available", RUNNING), ("stopped", ())])
def test_rds_instance(multi_az, status, spans):
    item = {
        "Engine": "postgres",
        "DBInstanceClass": CLASS,
        "DBInstanceStatus": status,
        "MultiAZ": multi_az,
        "AllocatedStorage": GB,
    }
    usage = RdsInstanceUsage("pg", spans, multi_az, storage=Curve.constant(GB))
    assert estimate_cost(kinds.INSTANCE, item).hourly == hourly_bill(usage)


@pytest.mark.parametrize("engine", ["aurora-postgresql", "aurora-mysql"])
@pytest.mark.parametrize("storage_type", ["aurora", "aurora-iopt1"])
@pytest.mark.parametrize(
    ("instance_class", "compute"),
    [
        (CLASS, {"instances": (InstanceUsage("shop-1", RUNNING),)}),
        ("db.serverless", {"serverless": (ServerlessUsage("shop-1", Curve.constant(ACUS)),)}),
    ],
)
def test_aurora_instance(engine, storage_type, instance_class, compute):
    item = {
        "Engine": engine,
        "DBInstanceClass": instance_class,
        "StorageType": storage_type,
        "MultiAZ": True,
        "AllocatedStorage": 1,
    }
    usage = ClusterUsage("shop", io_optimized=Curve.constant(int(storage_type != "aurora")), **compute)
    assert estimate_cost(kinds.INSTANCE, item, ACUS).hourly == hourly_bill(usage)


@pytest.mark.parametrize(
    ("kind", "usage"),
    [
        (kinds.CLUSTER_SNAPSHOT, ClusterUsage("shop", snapshots=Curve.constant(GB))),
        (kinds.CLUSTER_BACKUP, ClusterUsage("shop", snapshots=Curve.constant(GB))),
        (kinds.SNAPSHOT, RdsInstanceUsage("pg", (), backups=Curve.constant(GB))),
        (kinds.BACKUP, RdsInstanceUsage("pg", (), backups=Curve.constant(GB))),
    ],
)
def test_backup(kind, usage):
    assert estimate_cost(kind, {"AllocatedStorage": GB}).hourly == hourly_bill(usage)


@pytest.mark.parametrize(("storage_type", "is_upper_bound"), [("gp3", True), ("io1", False), ("io2", False)])
def test_total_with_provisioned_iops_is_no_upper_bound(storage_type, is_upper_bound):
    item = {"Engine": "postgres", "DBInstanceClass": CLASS, "StorageType": storage_type}
    assert format_total_cost([estimate_cost(kinds.INSTANCE, item)]).startswith("up to") == is_upper_bound

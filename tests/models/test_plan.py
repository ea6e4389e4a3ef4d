"""Tests reading and pricing TOML cost plans, and the error messages for invalid ones."""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction

import pytest

from aurora_lab.models.billing import SUPPORT, bill, bill_dsql, bill_rds_instance
from aurora_lab.models.money import round_dollars
from aurora_lab.models.plan import EXAMPLE_PLAN, read_plan
from aurora_lab.models.plan_table import PlanError
from aurora_lab.models.price_book import price_book

CLUSTER = "[cluster]\n"
BOOK = price_book()


def plan_total(text: str) -> Decimal:
    plan = read_plan(text)
    assert plan.cluster is not None
    return bill(BOOK, plan.cluster, 0, plan.hours).rounded_total


def test_example_plan_has_expected_cluster_rds_and_dsql_costs() -> None:
    plan = read_plan(EXAMPLE_PLAN)
    assert plan.cluster is not None
    assert plan.database is not None
    assert plan.dsql is not None
    cluster_bill = bill(BOOK, plan.cluster, 0, plan.hours)
    by_section = {name: str(round_dollars(cost)) for name, cost in cluster_bill.section_totals().items()}
    assert by_section == {
        "compute": "959.04",  # 3 × 189.80, and 3,247 ACU-hours
        "storage": "30.00",
        "I/O": "292.56",  # 1,200 million, and 100 a second from the requests
        "backup": "32.55",
        "global": "73.14",
        "other": "0.50",
    }
    assert not cluster_bill.not_measured
    assert bill_rds_instance(BOOK, plan.database, 0, plan.hours).rounded_total == Decimal("363.00")
    # Its transactions take 67,000 DPU, which are within the free 100,000.
    assert bill_dsql(BOOK, plan.dsql, 0, plan.hours).rounded_total == Decimal("49.17")


@pytest.mark.parametrize(
    ("text", "cost"),
    [
        ('[cluster]\ninstances = [ { class = "db.r6g.large" } ]', "189.80"),
        ('[cluster]\nstorage_type = "aurora-iopt1"\ninstances = [ { class = "db.r6g.large" } ]', "246.74"),
        ('[cluster]\ninstances = [ { class = "db.r6g.large", hours = 0.01 } ]', "0.04"),
        ("[cluster]\nserverless = [ { acu = 0.5 } ]", "43.80"),
        (
            "hours = 48\n[cluster]\nserverless = [ { capacity = [[0, 1], [12, 0]], repeat_hours = 24 } ]",
            "2.88",
        ),
        ("[cluster]\nserverless = [ { capacity = [[0, 1], [12, 0]] } ]", "44.40"),
        ("[cluster]\nserverless = [ { capacity = [[0, 1], [12, 0]], repeat_hours = 0 } ]", "1.44"),
        ("hours = 8760\n[cluster]\nsnapshots = [ { gb = 1, count = 100 } ]", "25.20"),
        ("[cluster]\ninternet_gb = 150", "4.50"),
        ("[cluster]\nrequests = [ { per_second = 100, page_reads = 2.5, log_writes = 1 } ]", "183.96"),
        ("[cluster]\nrequests = [ { per_second = 300, hours_per_day = 8, log_writes = 1 } ]", "52.56"),
        (
            "hours = 1\n[cluster]\npage_reads = 1e6\nrequests = [ { per_second = 1000, page_reads = 1 } ]",
            "0.92",
        ),
        ("[cluster]\nstorage_gb = 100\nchanged_gb_per_day = 10", "10.00"),
        ("[cluster]\nstorage_gb = 100\nchanged_gb_per_day = 10\nbackup_retention_days = 10", "12.10"),
        ("[cluster]\nstorage_gb = 100\nchanged_gb_per_day = 900\nbackup_retention_days = 10", "31.00"),
    ],
)
def test_cluster_plan_has_expected_total(text: str, cost: str) -> None:
    assert plan_total(text) == Decimal(cost)


def test_extended_support_starting_mid_plan_is_billed_from_that_date() -> None:
    """FACTS 8.45, 8.56: Extended Support for version 13 is billed from 2026-03-01."""
    plan = read_plan(
        'hours = 48\ndate = 2026-02-28\n[cluster]\nengine_version = "13.20"\n'
        'instances = [ { class = "db.r6g.4xlarge" } ]'
    )
    assert plan.cluster is not None
    assert bill(BOOK, plan.cluster, 0, 48).section(SUPPORT) == 24 * 16 * Fraction("0.10")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("hours = ", "plan.toml is not valid TOML"),
        ("", "has nothing to price: it needs [cluster], [rds] or [dsql]"),
        ("hours = 0\n[cluster]", "hours must be above 0"),
        ("hours = nan\n[cluster]", "hours must be a number from 0 to 100,000, not NaN"),
        ("hours = 1e9\n[cluster]", "hours must be a number from 0 to 100,000"),
        ("hours = true\n[cluster]", "not True"),
        ('hours = "month"\n[cluster]', "not 'month'"),
        ("name = 3\n[cluster]", "name must be a quoted string, not 3"),
        ("hour = 3\n[cluster]", "hour is not a known key. Did you mean hours?"),
        ('date = "2026-12-01"\n[cluster]', "date must be an unquoted date such as 2026-12-01"),
        ("cluster = 3", "cluster must be a table: write it as [cluster]"),
        (f"{CLUSTER}storage = 3", "cluster.storage is not a known key. Did you mean storage_gb?"),
        (f"{CLUSTER}zzz = 3", "cluster.zzz is not a known key. The valid keys are backup_gb"),
        (
            f"{CLUSTER}storage_gb = -1",
            "cluster.storage_gb must be a number from 0 to 1,000,000,000,000,000, not -1",
        ),
        (
            f'{CLUSTER}storage_type = "gp3"',
            "cluster.storage_type must be one of aurora, aurora-iopt1, not 'gp3'",
        ),
        (f"{CLUSTER}proxy = 1", "cluster.proxy must be true or false, not 1"),
        (f"{CLUSTER}backup_retention_days = 36", "must be a whole number from 1 to 35, not 36"),
        (f'{CLUSTER}engine_version = "old"', "must be a version such as 17 or 13.20, not 'old'"),
        (f'{CLUSTER}engine_version = "13"', "may be in Extended Support: write date = 2026-12-01"),
        (
            f'date = 2026-12-01\n{CLUSTER}engine_version = "9.6"',
            "the calendar of Extended Support begins with version 11",
        ),
        (f"{CLUSTER}instances = 2", "cluster.instances must be a list of tables: write each as { class ="),
        (f"{CLUSTER}instances = [ 2 ]", "cluster.instances[1] must be a table"),
        (
            f"{CLUSTER}instances = [ {{ count = 2 }} ]",
            'cluster.instances[1] has no class: write it as class = "db',
        ),
        (f'{CLUSTER}instances = [ {{ class = "db.serverless" }} ]', "list it under serverless"),
        (
            f'{CLUSTER}instances = [ {{ class = "db.r6g.large", count = 0 }} ]',
            "count must be a whole number from 1",
        ),
        (f'{CLUSTER}instances = [ {{ class = "db.r6g.large", hours = 731 }} ]', "at most the plan's 730"),
        (f"{CLUSTER}serverless = [ {{ count = 1 }} ]", "needs either acu or capacity"),
        (f"{CLUSTER}serverless = [ {{ acu = 1, capacity = [[0, 1]] }} ]", "needs either acu or capacity"),
        (f"{CLUSTER}serverless = [ {{ acu = 257 }} ]", "must be a number from 0 to 256, not 257"),
        (f"{CLUSTER}serverless = [ {{ capacity = [0, 1] }} ]", "must be a list of [hour, ACU]"),
        (f"{CLUSTER}serverless = [ {{ capacity = [[8, 1], [0, 2]] }} ]", "must begin at hour 0"),
        (f"{CLUSTER}serverless = [ {{ capacity = [[0, 1], [8, 1], [2, 2]] }} ]", "sort its points"),
        (
            f"{CLUSTER}serverless = [ {{ capacity = [[0, -1]] }} ]",
            "the ACU of point 1 in cluster.serverless[1].capacity must be",
        ),
        (f"{CLUSTER}serverless = [ {{ acu = 1, repeat_hours = 0.0001 }} ]", "is too short for so many hours"),
        (f"{CLUSTER}snapshots = [ {{ size = 1 }} ]", "cluster.snapshots[1].size is not a known key"),
        (
            f"{CLUSTER}secondaries = [ {{ log_writes = 1 }} ]",
            "cluster.secondaries[1].log_writes is not a known key",
        ),
        (f"{CLUSTER}requests = [ {{ page_reads = 1 }} ]", "cluster.requests[1] has no per_second"),
        (f"{CLUSTER}requests = [ {{ per_second = 1, hours_per_day = 25 }} ]", "from 0 to 24, not 25"),
        (f"{CLUSTER}requests = [ {{ per_second = 1, reads = 1 }} ]", "Did you mean page_reads?"),
        (f"{CLUSTER}backup_gb = 1\nchanged_gb_per_day = 1", "backup_gb can't be combined with"),
        (
            f"{CLUSTER}secondaries = [ {{ requests = [ {{ per_second = 1, log_writes = 1 }} ] }} ]",
            "requests[1].log_writes is not a known key",
        ),
        ("[rds]\nstorage_gb = 1", "rds has no class"),
        (
            '[rds]\nclass = "db.r6g.large"\nstorage_type = "io1"\nmulti_az = true',
            "has io1 prices for Single-AZ only",
        ),
        ("[dsql]\ntransactions = [ { rows = 1 } ]", "dsql.transactions[1].rows is not a known key"),
    ],
)
def test_invalid_plan_raises_specific_one_line_error(text: str, message: str) -> None:
    with pytest.raises(PlanError) as caught:
        read_plan(text, "plan.toml")
    assert message in str(caught.value)
    assert "\n" not in str(caught.value)

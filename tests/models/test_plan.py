"""Tests reading and pricing TOML cost plans, and the error messages for invalid ones."""

from decimal import Decimal
from fractions import Fraction

import pytest

from aurora_lab.models.billing import SUPPORT, bill, bill_dsql, bill_rds_instance
from aurora_lab.models.break_even import compute_break_even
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
        "I/O": "365.70",  # 1,200 million, 100 a second from the requests, and the secondary's writes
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
        (f"{CLUSTER}serverless = [ {{ acu = 385 }} ]", "must be a number from 0 to 384, not 385"),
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


SERVERLESS = "[cluster]\nserverless = [ {{ {} }} ]".format
INSTANCES = '[cluster]\ninstances = [ {{ class = "db.r6g.large", {} }} ]'.format


@pytest.mark.parametrize(
    ("text", "line", "cause"),
    [
        ("hours = 0", 1, "must be above 0"),
        (INSTANCES("hours_per_day = 0"), 2, "hours_per_day"),
        (INSTANCES("hours = 731"), 2, "at most the plan's 730"),
        (INSTANCES("hours = 0"), 2, "must be above 0"),
        (SERVERLESS("capacity = [[0, 1], [8, 2]], hours_per_day = 9"), 2, "goes with acu"),
        (SERVERLESS("capacity = [[0, 1], [25, 2]], days_per_week = 5"), 2, "must describe one day"),
        (SERVERLESS("acu = 1, days_per_week = 5, repeat_hours = 12"), 2, "must describe one day"),
        (SERVERLESS("capacity = [[1, 1]]"), 2, "must begin at hour 0"),
        (SERVERLESS("capacity = [[0, 1], [0, 2]]"), 2, "increasing hours"),
        (SERVERLESS("capacity = [[0, 385]]"), 2, "the ACU of point 1"),
        (SERVERLESS("acu = 1, repeat_hours = 0.01"), 2, "too short for so many hours"),
        ("[cluster]\nstorage_gb = [1, { a = 1 }, 'b']", 2, "[1, a table, 'b']"),
        ("[cluster]\nbackup_retention_days = 36", 2, "35"),
        ('date = 2026-01-01\n[cluster]\nengine_version = "10"', 3, "begins with version 11"),
        ('[cluster]\nengine_version = "14"', 2, "may be in Extended Support"),
        ('[rds]\nclass = "db.serverless"', 2, "list it under serverless"),
        ('[rds]\nclass = "db.m6g.large"\nmulti_az = true\nstorage_type = "io1"', 4, "Single-AZ only"),
        ("[prices]\nstorage.standrad = 1", 2, "is not an item"),
    ],
)
def test_error_names_its_line_and_cause(text: str, line: int, cause: str) -> None:
    with pytest.raises(PlanError) as caught:
        read_plan(text, "my.toml")
    assert all(part in str(caught.value) for part in ("my.toml", f"line {line}: `", cause)), caught.value


@pytest.mark.parametrize(
    "text",
    [
        "hours = 100\ndate = 2026-01-01\n[cluster]\npage_reads = 99_999\nlog_writes = 100_000\nbackup_gb = 1",
        'hours = 731\n[cluster]\nstorage_type = "aurora-iopt1"\nlog_writes = 5\nbackup_retention_days = 2',
        '[cluster]\nstorage_gb = 9\nbackup_retention_days = 35\nbackup_gb = 9\nengine_version = "15"',
        "[cluster]\nstorage_gb = 9\nbackup_retention_days = 2\nchanged_gb_per_day = 10\nsnapshots = [ {} ]",
        "[cluster]\nrequests = [ { per_second = 1 } ]\nserverless = [ { count = 17, acu = 0.4 } ]",
        '[cluster]\ninstances = [ { class = "db.t4g.medium", count = 16, hours_per_day = 12, days_per_week = 5 } ]',
        "[cluster]\nstorage_gb = 9\nproxy = true\nserverless = [ { acu = 0 } ]\n"
        'secondaries = [ {}, { name = "plan", serverless = [ { acu = 0 } ] } ]',
        "[cluster]\ncross_az_gb = 10\nother_region_gb = 10\ninternet_gb = 200\ndata_api_requests = 9e6\n"
        "snapshot_export_gb = 10",
        'date = 2027-02-20\n[cluster]\nengine_version = "12.20"\ninstances = [ { class = "db.r6g.large" } ]',
        SERVERLESS("acu = 2, idle_acu = 1, repeat_hours = 24"),
        SERVERLESS("acu = 2, hours_per_day = 9, days_per_week = 5"),
        SERVERLESS("capacity = [[0, 1], [8, 4], [24, 1]]"),
        SERVERLESS("capacity = [[0, 1], [24, 4]]"),
        SERVERLESS("capacity = [[0, 1], [200, 4], [800, 2]]"),
        SERVERLESS("capacity = [[0, 1], [200, 4]]"),
        SERVERLESS("capacity = [[0, 1], [8, 4]], days_per_week = 5"),
        '[rds]\nclass = "db.m6g.large"\nstorage_type = "io1"\n[dsql]\nmulti_region = true',
        "[dsql]\ntransactions = [ { seconds = 1 } ]",
    ],
    ids=lambda text: " ".join(text.split()),
)
def test_plan_says_what_it_assumed_and_what_has_no_effect(assert_expected, text: str) -> None:
    plan = read_plan(text)
    lines = [*plan.notes, *plan.defaults]
    if plan.cluster:
        lines += [
            f"{line.resource}, {line.section}, {line.what}: {float(line.quantity):g} {line.price.unit}"
            for line in bill(BOOK, plan.cluster, 0, plan.hours).lines
        ]
    assert_expected("\n".join(lines))


def test_dotted_key_is_a_price_without_quotes() -> None:
    nested = read_plan("[cluster]\n[prices]\nstorage.standard = 0.5\ndb.r6g.large = 1")
    quoted = read_plan('[cluster]\n[prices]\n"storage.standard" = 0.5\n"instance.db.r6g.large" = 1')
    assert nested.prices == quoted.prices
    assert [price.price for price in nested.prices] == [Decimal("0.5"), 1]


def test_break_even_as_json() -> None:
    plan = read_plan("[cluster]\nstorage_gb = 100\npage_reads = 1e9\nserverless = [ { acu = 1 } ]")
    assert compute_break_even(BOOK, plan.cluster, 0, 730).to_json() == {
        "standard": "297.60",  # 87.60 for compute, 10 for storage, and 200 for I/O
        "io_optimized": "139.30",
        "io_spend": "41.70",
        "ios": 208_500_000,
        "ios_a_second": pytest.approx(208_500_000 / 730 / 3600),
        "share_of_standard_bill": pytest.approx(41.7 / 139.3),
        "terms": {"serverless compute": "29.20", "storage": "12.50"},
        "driver": "serverless compute",
        "io_optimized_saves": "158.30",
        "scope": "",
        "known": True,
    }

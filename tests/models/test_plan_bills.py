"""Tests that nothing in a plan, or missing from it, costs $0 in silence."""

import re
from decimal import Decimal

import pytest

from aurora_lab.course.facts import load_facts
from aurora_lab.emulator.controlplane.state import validation
from aurora_lab.models.billing import CHARGES
from aurora_lab.models.plan import read_plan
from aurora_lab.models.plan_bills import PlanBills, bill_plan
from aurora_lab.models.plan_table import PlanError, PlanTable
from aurora_lab.models.price_book import price_book

pytestmark = pytest.mark.extended

LARGE = 'instances = [ { class = "db.r6g.large" } ]\n'
CLUSTER = f"[cluster]\nstorage_gb = 100\n{LARGE}"
IRELAND = f'region = "eu-west-1"\n{CLUSTER}[prices]\n"db.r6g.large" = 0.3\nstorage.standard = 0.11\n'
MIXED = LARGE + "serverless = [ { acu = 2 } ]\n"
OPTIMIZED = 'storage_type = "aurora-iopt1"\n'
SCHEDULE = {"hours_per_day": "9", "days_per_week": "5"}
CLUSTER_KEYS = {
    "storage_type": '"aurora-iopt1"',
    "storage_gb": "50",
    "page_reads": "1e9",
    "log_writes": "1e9",
    "requests": "[ { per_second = 10 } ]",
    "engine_version": '"16"',
    "backup_retention_days": "7",
    "backup_gb": "50",
    "changed_gb_per_day": "5",
    "insights_advanced": "true",
    "proxy": "true",
    "min_acu": "2",
    "max_acu": "2",
    "cross_az_gb": "50",
    "other_region_gb": "50",
    "internet_gb": "50",
    "data_api_requests": "1e6",
    "snapshot_export_gb": "50",
    "instances": '[ { class = "db.r6g.xlarge" } ]',
    "serverless": "[ { acu = 3 } ]",
    "snapshots": "[ { gb = 1 } ]",
    "secondaries": "[ {} ]",
}
SECONDARY_KEYS = {
    key: value for key, value in CLUSTER_KEYS.items() if key not in ("log_writes", "secondaries")
}
TABLES = {
    "top": ("%s", {"cluster": "{ storage_gb = 1 }"}, {"hours": "9", "date": "2026-12-01"}),
    "provisioned": ("cluster = { %s }", {"instances": '[ { class = "db.r6g.large" } ]'}, CLUSTER_KEYS),
    "serverless": ("cluster = { %s }", {"serverless": "[ { acu = 1 } ]"}, CLUSTER_KEYS),
    "global": (
        "cluster = { %s }",
        {"serverless": "[ { acu = 1 } ]", "secondaries": "[ { serverless = [ { acu = 1 } ] } ]"},
        CLUSTER_KEYS,
    ),
    "secondary": (
        "cluster = { storage_gb = 20, secondaries = [ { %s } ] }",
        {"serverless": "[ { acu = 1 } ]"},
        SECONDARY_KEYS,
    ),
    "instance row": (
        "cluster.instances = [ { %s } ]",
        {"class": '"db.r6g.large"'},
        {"class": '"db.r8g.large"', "count": "2", "hours": "9", **SCHEDULE},
    ),
    "acu row": (
        "cluster.serverless = [ { %s } ]",
        {"acu": "2"},
        {"acu": "3", "count": "2", "repeat_hours": "24", "idle_acu": "1", "promotion_tier": "2", **SCHEDULE},
    ),
    "curve row": (
        "cluster.serverless = [ { %s } ]",
        {"capacity": "[[0, 1], [8, 4]]"},
        {"capacity": "[[0, 2]]", "repeat_hours": "48", "days_per_week": "5"},
    ),
    "request row": (
        "cluster.requests = [ { %s } ]",
        {"per_second": "10", "page_reads": "1"},
        {"per_second": "20", "page_reads": "2", "log_writes": "1", **SCHEDULE},
    ),
    "snapshot row": ("cluster.snapshots = [ { %s } ]", {"gb": "10"}, {"gb": "20", "count": "2"}),
    "rds": (
        "rds = { %s }",
        {"class": '"db.r6g.large"', "storage_gb": "9"},
        {"multi_az": "true", "storage_type": '"io1"', "iops": "9", "backup_over_free_gb": "9"},
    ),
    "dsql": (
        "dsql = { %s }",
        {"dpu": "1e6"},
        {"dpu": "2e6", "multi_region": "true", "storage_gb": "9", "transactions": "[ { seconds = 9 } ]"},
    ),
    "transaction row": (
        "dsql.transactions = [ { %s } ]",
        {"count": "1e6", "seconds": "1"},
        {"count": "2e6", "seconds": "2", "read_bytes": "9", "written_bytes": "9"},
    ),
}
"""For each kind of table: the plan around it, its keys to start from, and the keys to set one at a time."""


def priced(text: str) -> PlanBills:
    return bill_plan(text, price_book(), "plan.toml")


def total(text: str) -> Decimal:
    return priced(text).bills[0].rounded_total


def all_notes(text: str) -> set[str]:
    result = priced(text)
    return {*result.notes, *result.bills[0].notes}


def plan_with(table: str, changes: dict[str, str]) -> str:
    template, keys, _ = TABLES[table]
    separator = "\n" if table == "top" else ", "
    return template % separator.join(f"{key} = {value}" for key, value in (keys | changes).items())


@pytest.mark.parametrize(("table", "key"), [(table, key) for table in TABLES for key in TABLES[table][2]])
def test_every_key_changes_the_total_or_adds_a_note(table, key):
    before = plan_with(table, {})
    after = plan_with(table, {key: TABLES[table][2][key]})
    assert priced(after).bills[0].total != priced(before).bills[0].total or all_notes(after) - all_notes(
        before
    )


def test_every_key_that_the_parser_knows_is_tried(monkeypatch):
    known = set()
    has_key = PlanTable.has_key
    monkeypatch.setattr(PlanTable, "has_key", lambda table, key: known.add(key) or has_key(table, key))
    for table in TABLES:
        read_plan(plan_with(table, {}))
    tried = {key for _, _, keys in TABLES.values() for key in keys}
    assert known - tried == {"name", "region", "prices", "cluster", "rds", "dsql"}


@pytest.mark.parametrize(
    ("keys", "dollars", "note"),
    [
        ("serverless = [ { acu = 1 } ]\nproxy = true", "175.20", "at least 8 ACUs"),
        ("serverless = [ { acu = 5, count = 2 } ]\nproxy = true", "985.50", "at least 8 ACUs"),
        ("serverless = [ { acu = 0 } ]\nproxy = true", "131.40", "can't pause behind RDS Proxy"),
        ("serverless = [ { capacity = [[0, 0.5], [8, 16], [18, 0.5]] } ]", "605.52", "every 24 hours"),
        ("serverless = [ { capacity = [[0, 1], [120, 0]] } ]", "64.56", "every 168 hours"),
        ("serverless = [ { capacity = [[0, 1], [200, 0]] } ]", "24.00", "stays at 0 ACUs from hour 200"),
        ("storage_gb = 5000\nsecondaries = [ {} ]", "1000.00", "billed for 5,000 GB"),
        ("storage_gb = 5000\nsecondaries = [ { storage_gb = 1 } ]", "1000.00", "billed for 5,000 GB"),
        ("storage_gb = 100\nchanged_gb_per_day = 5", "10.00", "Set backup_retention_days"),
        ("storage_gb = 100\nbackup_retention_days = 7", "10.00", "7 days of backups aren't billed"),
        ("storage_gb = 100\nsnapshots = [ { count = 10 } ]", "31.00", "has no instances or serverless"),
        ("log_writes = 300e6\nsecondaries = [ {} ]", "180.00", "pay for their own log writes"),
        (f"{OPTIMIZED}secondaries = [ {{}} ]", "0.00", "add log_writes"),
        (
            "serverless = [ { min_acu = 5, capacity = [[0, 1], [12, 19]], days_per_week = 5 } ]",
            "876.00",
            "min_acu is reached",
        ),
        ("serverless = [ { acu = 1 }, { acu = 1, min_acu = 5 } ]", "876.00", "is reached"),
        (
            "min_acu = 0\nserverless = [ { acu = 7, days_per_week = 5 } ]",
            "438.00",
            "idle_acu = 0",
        ),
        ("min_acu = 0\nserverless = [ { acu = 7, days_per_week = 5 } ]", "438.00", "is paused at times"),
        (
            "min_acu = 0\nserverless = [ { acu = 6, hours_per_day = 10, days_per_week = 5 }, "
            "{ acu = 2, promotion_tier = 15 } ]",
            "362.39",
            "the writer can't pause",
        ),
        ("serverless = [ { acu = 2 }, { acu = 9, days_per_week = 5 } ]", "788.40", "as large as the writer"),
        ("serverless = [ { acu = 384 } ]", "33638.40", "needs a recent engine version"),
        ("max_acu = 2\nserverless = [ { acu = 7 } ]", "175.20", "max_acu is reached"),
        ("min_acu = 1\nserverless = [ { acu = 2 } ]", "175.20", "min_acu limits nothing"),
        ("serverless = [ { acu = 1, min_acu = 8 } ]\nsecondaries = [ {} ]", "700.80", "min_acu or max_acu"),
        (MIXED.replace("large", "8xlarge"), "14243.76", "billed for 128 ACUs"),
        (f"{MIXED}max_acu = 4", "540.20", "billed for 4 ACUs"),
        (MIXED.replace("= 2", "= 2, promotion_tier = 2"), "365.00", "tiers 0 and 1"),
        (LARGE + "serverless = [ { capacity = [[0, 0], [365, 12]] } ]", "1065.80", "billed for 10 ACUs"),
        ("serverless = [ { acu = 6 }, { acu = 1 } ]", "1051.20", "as large as the writer"),
        ("serverless = [ { capacity = [[0, 1], [365, 3]] }, { acu = 2 } ]", "350.40", "stays at 3"),
        ("serverless = [ { acu = 0 }, { acu = 1, promotion_tier = 2 } ]", "131.40", "the writer can't pause"),
        ("secondaries = [ { serverless = [ { acu = 6 }, { acu = 0 } ] } ]", "569.40", "in a global database"),
        ("serverless = [ { acu = 0 }, { acu = 0 } ]\nsecondaries = [ {} ]", "87.60", "in a global database"),
        (
            "serverless = [ { acu = 0, promotion_tier = 2 }, { acu = 0, promotion_tier = 2 } ]\nsecondaries = [ {} ]",
            "43.80",
            "serverless[1] can't pause in a global database",
        ),
        (
            "secondaries = [ { serverless = [ { acu = 1 }, { acu = 0, promotion_tier = 2 } ] } ]",
            "131.40",
            "can't pause",
        ),
        (LARGE, "189.80", "has no storage_gb"),
        (LARGE, "189.80", "has no page_reads or log_writes"),
        (
            "serverless = [ { acu = 2, hours_per_day = 9, days_per_week = 5, idle_acu = 0 } ]",
            "46.93",
            "195.54 of the plan's 730 hours",
        ),
        ("serverless = [ { acu = 4, days_per_week = 5 } ]", "262.80", "idle_acu = 0.5"),
        ("serverless = [ { capacity = [[0, 1], [12, 8]], days_per_week = 5 } ]", "306.60", "idle_acu = 1"),
        ('instances = [ { class = "db.r6g.large", days_per_week = 5 } ]', "135.57", "You have to stop"),
        ("requests = [ { per_second = 700, days_per_week = 5, page_reads = 1 } ]", "262.80", "no log_writes"),
        ('instances = [ { class = "db.r6i.2xlarge" } ]', "846.80", "scaled from the price of db.r6i.large"),
    ],
)
def test_plan_has_its_total_and_note(keys, dollars, note):
    text = f"[cluster]\n{keys}"
    assert total(text) == Decimal(dollars)
    assert note in " ".join(all_notes(text))


@pytest.mark.parametrize(
    ("plan", "usage", "charge"),
    [
        ("dsql = { %s }", "dpu = 9", "DPUs"),
        ("dsql = { %s }", "storage_gb = 1", "storage"),
        ("cluster.secondaries = [ { %s } ]", "internet_gb = 9", "data transfer to the internet"),
        (CLUSTER + "backup_retention_days = 7\n%s", "backup_gb = 9", "backups and snapshots"),
    ],
)
def test_usage_within_a_free_allowance_is_included(plan, usage, charge):
    assert charge in priced(plan % "").bills[0].not_included
    assert charge not in priced(plan % usage).bills[0].not_included


@pytest.mark.parametrize("secondaries", ["", "secondaries = [ {} ]\n"])
@pytest.mark.parametrize("storage", ["", OPTIMIZED])
@pytest.mark.parametrize("compute", [LARGE, "serverless = [ { acu = 1 } ]\n", MIXED])
def test_every_charge_is_billed_or_named(compute, storage, secondaries):
    designs = {"aurora", "standard", "global"} if secondaries else {"aurora", storage or "standard"}
    charges = [charge for charge in CHARGES if designs & set(charge["designs"])]
    text = f"date = 2026-12-01\n[cluster]\n{storage}{secondaries}"
    assert priced(text).bills[0].not_included == [charge["name"] for charge in charges]
    amounts = (
        "storage_gb log_writes cross_az_gb other_region_gb internet_gb data_api_requests snapshot_export_gb"
    )
    text += "".join(f"{key} = 500\n" for key in amounts.split())
    text += f'{compute}proxy = true\ninsights_advanced = true\nengine_version = "13"\nsnapshots = [ {{}} ]'
    assert priced(text).bills[0].not_included == [
        charge["name"] for charge in charges if "items" not in charge
    ]


def test_every_charge_has_a_source_and_every_price_a_charge():
    assert all(load_facts().get(charge["fact"]).source for charge in CHARGES)
    pattern = "|".join(charge.get("items", "") for charge in CHARGES)
    unmatched = {item for item in price_book().prices if not re.fullmatch(pattern, item)}
    assert unmatched == {"backtrack", "io-optimized.factor", "rds-multi-az.factor"}


def test_secondarys_writes_without_a_price_are_named():
    text = f'region = "eu-west-1"\n[cluster]\n{OPTIMIZED}log_writes = 1e6\nsecondaries = [ {{}} ]\n'
    (result,) = priced(f'{text}[prices]\n"global.replicated-write-io" = 0.22').bills
    assert result.not_measured == ("log writes of secondary 1 (I/Os)",)


def test_defaults_are_listed():
    assert "cluster.backup_retention_days = 1" in priced(CLUSTER).plan.defaults
    assert (
        "cluster.backup_retention_days = 1" not in priced(f"{CLUSTER}backup_retention_days = 1").plan.defaults
    )


def test_secondary_pays_the_primarys_extended_support():
    text = f'date = 2026-12-01\n[cluster]\nengine_version = "13"\n[[cluster.secondaries]]\n{LARGE}'
    assert total(text) == Decimal("189.80") + 146


def test_comparison_of_a_global_plan_says_what_it_covers():
    assert "Only the primary" in priced(f"{CLUSTER}secondaries = [ {{}} ]").comparison.scope
    assert not priced(CLUSTER).comparison.scope


def test_own_prices_are_used_and_imply_none_for_io_optimized():
    for text in (IRELAND, IRELAND.replace("eu-west-1", "us-east-1")):
        result = priced(text)
        assert (result.bills[0].rounded_total, result.comparison) == (Decimal("230.00"), None)
        assert '"io-optimized.db.r6g.large" = …' in " ".join(result.notes)
    both = f'{IRELAND}"io-optimized.db.r6g.large" = 0.4\n"storage.io-optimized" = 0.25\n"io.standard" = 0.22'
    assert priced(both).comparison.io_optimized.rounded_total == Decimal("317.00")


@pytest.mark.parametrize(
    ("price", "note"),
    [
        ('"db.r7i.large" = 211.7', "is it in dollars per hour?"),
        ('"db.r7i.large" = 0.3\n"storage.standard" = 0.00014', "is it in dollars per GB-month?"),
        ('"db.r7i.large" = 0.3\n"db.r7i.xlarge" = 0.6', "instance.db.r7i.xlarge isn't used"),
    ],
)
def test_implausible_or_unused_price_gets_a_note(price, note):
    assert note in " ".join(all_notes(f"{CLUSTER.replace('r6g', 'r7i')}[prices]\n{price}"))


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("backup_gb = 600 GB", "without a unit"),
        ("backup_gb = 1,200", "without commas"),
        ("backup_gb = 0,5", "with a point"),
        ("backup_gb = 30 * 40", "can't calculate"),
        ("storage_type = “aurora”", "curly quotes"),
        ("storage_type = aurora", "Put text in quotes"),
        ("proxy = True", "in lowercase"),
        ("backup_gb\xa0= 600", "non-breaking space"),
        ("backup_gb = $600", "without a currency sign"),
        ("backup_gb = .5", "a digit before the point"),
        ("backup_gb: 600", "not a colon"),
        ("engine_version = 17.5.1", 'in quotes: "17.5"'),
        ("backup_retention_days = 1.5", "from 1 to 35, not 1.5."),
        ("engine_version = 17.5", "a quoted string, not 17.5."),
        ('region = "eu-west-1"', "at the top of the file"),
        ('secondaries = [ { region = "eu-west-1" } ]', "a plan has one Region's prices"),
        ('engine = "aurora-mysql"', "Plans are for PostgreSQL"),
        ("min_acu = 0.3", "in steps of 0.5"),
        ("serverless = [ { acu = 1, min_acu = 4, max_acu = 2 } ]", "max_acu must be at least 4"),
        ("serverless = [ { acu = 1, min_acu = 4 }, { acu = 1, min_acu = 2 } ]", "only one range"),
        ("Stroage-GB = 1", "Did you mean storage_gb?"),
        *((f"{key} = 1", "The valid keys") for key in ("storage_tb", "snapshot_gb", "page_writes", "acu")),
        ("serverless = [ { acu = 1, hours_per_week = 9 } ]", "The valid keys"),
        ("days_per_week = 5", "in a row of instances, serverless or requests"),
        ("secondaries = [ { storage_gb = -1 } ]", "not -1."),
        ('secondaries = [ { instances = [ { class = "db.r7i.large" } ] } ]', '"instance.db.r7i.large" = …'),
        ('secondaries = [ { instances = [ { class = "r6g.large" } ] } ]', 'such as "db.r6g.large"'),
        (
            'secondaries = [ { instances = [ { class = "db.r6g.large", hours = 200, days_per_week = 5 } ] } ]',
            "can't be combined",
        ),
    ],
)
def test_error_shows_the_line_and_its_cause(line, cause):
    shown = " ".join(line.split())
    with pytest.raises(PlanError, match=f"{re.escape(f'line 4: `{shown}`')}.*{re.escape(cause)}"):
        priced(f"{CLUSTER}{line}\n# the end\n")


def test_other_region_lists_every_price_that_it_lacks():
    with pytest.raises(
        PlanError, match=r"eu-west-1 has no price for instance.db.r6g.large, storage.standard\."
    ):
        priced(f'region = "eu-west-1"\n{CLUSTER}')


@pytest.mark.parametrize(
    ("text", "note"),
    [
        (
            "cluster.serverless = [ { acu = 0.3, hours_per_day = 9, idle_acu = 0 } ]",
            "Awake, it has at least 0.5",
        ),
        (f"hours = 8760\n{CLUSTER}page_reads = 1e8", "for all of it, not for each month"),
        (f"{CLUSTER}log_writes = 200", "log_writes counts single I/Os"),
        (
            'cluster.instances = [ { class = "db.r6g.large", hours = 9 } ]',
            "runs for 9 of the plan's 730 hours",
        ),
        (f"{CLUSTER}proxy = true\nsecondaries = [ {{}} ]", "don't inherit proxy"),
    ],
)
def test_likely_misreading_that_lowers_the_total_gets_a_note(text, note):
    assert note in " ".join(all_notes(text))
    assert note not in " ".join(all_notes(f"{CLUSTER}page_reads = 1e8\nlog_writes = 1e8"))


def test_decimal_comma_is_not_taken_for_a_thousands_separator():
    with pytest.raises(PlanError, match="Write decimals with a point"):
        priced(f'{CLUSTER}[prices]\n"db.r6g.large" = 0,286')


def test_plan_has_the_same_largest_capacity_as_the_region():
    assert total(f"[cluster]\nmax_acu = {validation.MAX_ACUS}") == 0
    with pytest.raises(PlanError, match=str(validation.MAX_ACUS)):
        priced(f"[cluster]\nmax_acu = {validation.MAX_ACUS + 0.5}")

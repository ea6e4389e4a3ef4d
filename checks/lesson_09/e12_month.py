from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_number_dict
from .common import (
    CORRECT,
    MONTH_HOURS,
    MONTH_SECONDS,
    REQUESTS_PER_SECOND,
    classify_amount,
    format_dollars,
    io_price,
    read_request_ios,
    unit_price,
)

VOLUME_GB = 800
CHANGES_GB = 30 * 40
BILLED_SNAPSHOTS = 90 - 30
ADVICE_BY_SECTION = {
    "compute": "Multiply the hourly price for this storage type by two instances, and by the hours in a month.",
    "storage": "Multiply the size of the data by this storage type's price, which is already per month.",
    "I/O": "On Standard, multiply your `ios` by `IO`. On I/O-Optimized, I/Os are free.",
    "backup": "Add 30 days of changes to the snapshots that are older than 30 days, and multiply by `BACKUP`.",
}
"""Shown for an amount that matches no known error."""
FREE_COPY_ADVICE = "That includes the 800 GB of data in the automated backups, but this one copy is free."


def _answer_code(
    count: int = 2,
    backup_gb: str = "30 * 40 + 60 * 800",
    optimized_hourly: str = "LARGE_OPTIMIZED",
    optimized_storage: str = "STORAGE_OPTIMIZED",
    optimized_io: str = "0",
) -> str:
    return f"""
backup = ({backup_gb}) * BACKUP
standard = {{"compute": {count} * LARGE * MONTH, "storage": 800 * STORAGE, "I/O": ios * IO, "backup": backup}}
optimized = {{"compute": {count} * {optimized_hourly} * MONTH, "storage": 800 * {optimized_storage},
             "I/O": {optimized_io}, "backup": backup}}
"""


@exercise(
    "09.12",
    "Calculate the month's bill",
    needs=("09.11",),
    only_computes=True,
    hints=[
        "Each line is a quantity times its price: instance hours, GB, I/Os, and GB of backups.",
        "The billed backups are 30 days of changes, plus the 60 snapshots that are older than 30 days, at 800 GB "
        "each. They cost the same on both storage types.",
        "backup = (30 * 40 + 60 * ...) * BACKUP\n"
        'standard = {"compute": 2 * LARGE * MONTH, "storage": 800 * STORAGE,\n'
        '            "I/O": ios * IO, "backup": backup}\n'
        "For `optimized`, use the prices that end in `_OPTIMIZED`, and 0 for I/O.",
    ],
    wrong={
        "one-instance": Wrong(
            _answer_code(count=1), "That's one instance. The reader costs as much as the writer."
        ),
        "no-snapshots": Wrong(
            _answer_code(backup_gb="30 * 40"),
            "That's only the automated backups. Add the snapshots that are older than the retention period.",
        ),
        "all-snapshots": Wrong(
            _answer_code(backup_gb="30 * 40 + 90 * 800"),
            "The snapshots of the last 30 days are within the retention period, so they're free.",
        ),
        "incremental-snapshots": Wrong(
            _answer_code(backup_gb="90 * 40"),
            "An old snapshot is billed for all 800 GB, and not only for that day's changes.",
        ),
        "no-changes": Wrong(
            _answer_code(backup_gb="60 * 800"),
            "That's only the snapshots. The automated backups also keep 30 days of changes.",
        ),
        "standard-price": Wrong(
            _answer_code(optimized_hourly="LARGE"),
            "That's the price on Standard. On I/O-Optimized, both instances and storage cost more.",
        ),
        "io-not-free": Wrong(
            _answer_code(optimized_io="ios * IO"),
            "On I/O-Optimized, you pay nothing for I/Os, so this line is 0.",
        ),
    },
    variables=("reads", "writes", "standard", "optimized"),
    prediction=Prediction(
        "abc",
        "c",
        "A GB of backup is cheap, but each snapshot that is older than the retention period is billed in full [8.36]. "
        "Here, that's 60 copies of the database.",
        tempting="**a**. Instances are often the largest line, and backups have the lowest price per GB.",
        ask="Who decided how long your snapshots are kept? Would one a month be enough?",
        question="An Aurora cluster has two `db.r6g.large`, 800 GB of data, and 1.9 billion I/Os a month. It keeps "
        "automated backups for 30 days, and a daily snapshot for 90. What's the largest line on its Standard bill?",
    ),
)
def check_monthly_bills(_region: RegionView, evidence: Evidence) -> Passed:
    """Check each line of both bills, with the learner's own measurement of a request."""
    bills = {name: read_number_dict(evidence, name, *ADVICE_BY_SECTION) for name in ("standard", "optimized")}
    backup_price = unit_price("backup")
    snapshots_gb = BILLED_SNAPSHOTS * VOLUME_GB
    standard = {
        "compute": 2 * unit_price("instance.db.r6g.large") * MONTH_HOURS,
        "storage": VOLUME_GB * unit_price("storage.standard"),
        "I/O": read_request_ios(evidence) * REQUESTS_PER_SECOND * MONTH_SECONDS * io_price(),
        "backup": (CHANGES_GB + snapshots_gb) * backup_price,
    }
    optimized = standard | {
        "compute": 2 * unit_price("io-optimized.db.r6g.large") * MONTH_HOURS,
        "storage": VOLUME_GB * unit_price("storage.io-optimized"),
        "I/O": 0.0,
    }
    backup_errors = {
        "no-snapshots": CHANGES_GB * backup_price,
        "all-snapshots": (CHANGES_GB + 90 * VOLUME_GB) * backup_price,
        "incremental-snapshots": 90 * 40 * backup_price,
        "no-changes": snapshots_gb * backup_price,
        "free-copy": (VOLUME_GB + CHANGES_GB + snapshots_gb) * backup_price,
    }
    for name, correct in (("standard", standard), ("optimized", optimized)):
        # If a known error gives the correct amount, the answer counts as correct.
        known_errors = {
            "compute": {"one-instance": correct["compute"] / 2, "standard-price": standard["compute"]},
            "storage": {"standard-price": standard["storage"]},
            "I/O": {"io-not-free": standard["I/O"]},
            "backup": backup_errors,
        }
        for section, amount in bills[name].items():
            if (outcome := classify_amount(amount, correct[section], known_errors[section])) != CORRECT:
                raise Mistake(
                    outcome,
                    f'`{name}["{section}"]` is {format_dollars(amount)}.',
                    "This line's dollars for one month.",
                    FREE_COPY_ADVICE if outcome == "free-copy" else ADVICE_BY_SECTION[section],
                )
    return Passed(
        f"Standard costs {format_dollars(sum(bills['standard'].values()))} a month, and I/O-Optimized "
        f"{format_dollars(sum(bills['optimized'].values()))}. On both, backups are "
        f"{format_dollars(bills['standard']['backup'])} of that."
    )

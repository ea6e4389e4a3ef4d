from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_number_dict
from .common import (
    CORRECT,
    MILLION,
    MONTH_SECONDS,
    classify_amount,
    format_dollars,
    io_price,
    query_writer,
    read_io_count,
)

SCANS = 300
MIN_BATCH_WRITES = 4
"""Writes are billed in 4 KB units, and 300 scans produce over 16 KB of WAL, so a batch costs at least 4."""
MIN_SINGLE_WRITES = 270
"""At least this many log writes show that each scan was committed on its own.

A batch needs only about 5, plus whatever other WAL the server writes.
"""
NOISE_NOTE = "The meter also counts what the server writes by itself, such as autovacuum's log."

_MEASURE_SINGLE = 'reads, single = billed(*scans("single"))\n'
_MEASURE_BATCH = 'reads, batch = billed("begin", *scans("batch"), "commit")\n'
_PRICE_MONTH = 'month = {"single": single * 730 * 3600 * IO, "batch": batch * 730 * 3600 * IO}\n'


@exercise(
    "09.2",
    "One by one, or all in one",
    hints=[
        "`billed` runs each statement on its own: without `begin`, each is its own transaction.",
        'For one transaction: `billed("begin", *scans("batch"), "commit")`. A month has 730 × 3600 seconds.',
        "Nearly all of it:\n"
        'reads, single = billed(*scans("single"))\n'
        'reads, batch = billed("begin", ..., "commit")\n'
        'month = {"single": single * MONTH * 3600 * IO, "batch": ...}',
    ],
    wrong={
        "committed-each": Wrong(
            _MEASURE_SINGLE + 'reads, batch = billed(*scans("batch"))\n' + _PRICE_MONTH,
            "Each statement was its own transaction. `begin` and `commit` have to be in the same call of `billed` as "
            "the scans, because each call opens a new connection.",
        ),
        "one-transaction": Wrong(
            'reads, single = billed("begin", *scans("single"), "commit")\n' + _MEASURE_BATCH + _PRICE_MONTH,
            "These scans are meant to be committed one by one. Give `billed` each statement as an argument of its own, "
            'without `begin` and `commit`: `billed(*scans("single"))`.',
        ),
        "one-second": Wrong(
            _MEASURE_SINGLE + _MEASURE_BATCH + 'month = {"single": single * IO, "batch": batch * IO}\n',
            "That's what one second costs. A month has 730 hours of 3,600 seconds.",
        ),
        "each-parcel": Wrong(
            _MEASURE_SINGLE + _MEASURE_BATCH + _PRICE_MONTH.replace("* IO", "* 300 * IO"),
            "That's 300 times too much. `single` and `batch` are already for all 300 parcels, so they're the log "
            "writes of one second.",
        ),
        "a-million-each": Wrong(
            _MEASURE_SINGLE
            + _MEASURE_BATCH
            + 'month = {"single": single * 730 * 3600 * 0.20, "batch": batch * 730 * 3600 * 0.20}\n',
            "That price is for a million I/Os, and you used it for one. `IO` is the price of one.",
        ),
    },
    variables=("single", "batch", "month"),
    prediction=Prediction(
        "abc",
        "b",
        "A lone commit costs at least one 4 KB unit, no matter how short it is. Records that are written together "
        "share units [8.31].",
        tempting="**a**. It's the same rows in the same table.",
        ask="Where do your programs commit inside a loop?",
    ),
)
def check_batched_writes(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the scans ran one by one and as a batch, and that their log writes and prices are right."""
    single_sizes, batch_sizes = (
        _latest_transaction_sizes(region, "single"),
        _latest_transaction_sizes(region, "batch"),
    )
    if len(single_sizes) < SCANS:
        raise Mistake(
            "one-transaction",
            f"The newest {SCANS} `single` scans came in {_format_transaction_count(single_sizes)}.",
            f"{SCANS}: every statement is its own transaction.",
        )
    if len(batch_sizes) > 1:
        raise Mistake(
            "committed-each" if len(batch_sizes) == SCANS else "several-transactions",
            f"The newest {SCANS} `batch` scans came in {_format_transaction_count(batch_sizes)}.",
            f"One transaction with all {SCANS}.",
            "Put one `begin` before the first scan, and one `commit` after the last.",
        )
    single, batch = read_io_count(evidence, "single"), read_io_count(evidence, "batch")
    if not MIN_BATCH_WRITES <= batch < MIN_SINGLE_WRITES <= single:
        raise Mistake(
            "not-the-writes",
            f"`single` is {single:g}, `batch` is {batch:g}.",
            f"The log writes for each way: about {SCANS} one by one, and a handful together.",
            "Did you keep the second of the two numbers that `billed` returns? And is `batch` from one call with "
            f"`begin`, all the scans, and `commit`? If so, measure again. {NOISE_NOTE}",
        )
    month = read_number_dict(evidence, "month", "single", "batch")
    for mode, writes in (("single", single), ("batch", batch)):
        correct = writes * MONTH_SECONDS * io_price()
        known_errors = {
            "one-second": correct / MONTH_SECONDS,
            "each-parcel": correct * SCANS,
            "a-million-each": correct * MILLION,
        }
        if (outcome := classify_amount(month[mode], correct, known_errors)) != CORRECT:
            raise Mistake(
                outcome,
                f"`month[{mode!r}]` is {format_dollars(month[mode])}.",
                f"{writes:g} writes a second, for 730 hours, at ${io_price() * MILLION:.2f} per million.",
                "A month has 730 × 3600 seconds, and `IO` is the price of one I/O.",
            )
    warning = (
        f" That's a lot for one transaction, so try it again. {NOISE_NOTE}" if batch > single / 5 else ""
    )
    return Passed(
        f"{single:g} log writes one by one, {batch:g} together: {format_dollars(month['single'])} or "
        f"{format_dollars(month['batch'])} a month.{warning}"
    )


def _latest_transaction_sizes(region: RegionView, mode: str) -> list[int]:
    """Return the number of scans in each transaction of the latest attempt.

    The table also holds the scans of earlier attempts. Raise Mistake `no-scans` if there are too few.
    """
    query = f"select xmin::text::bigint, count(*) from scan where way = '{mode}' group by 1 order by 1 desc"
    sizes = list[int]()
    for _, count in query_writer(region, query):
        sizes.append(int(count))
        if sum(sizes) >= SCANS:
            return sizes
    raise Mistake(
        "no-scans",
        f"The table `scan` has {sum(sizes)} `{mode}` scans.",
        f"{SCANS} scans each way.",
        f'`scans("{mode}")` only builds the statements. `billed` runs them, and tells you what they cost.',
    )


def _format_transaction_count(sizes: list[int]) -> str:
    return "one transaction" if len(sizes) == 1 else f"{len(sizes)} transactions"

import re

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_number
from .common import (
    CORRECT,
    MONTH_SECONDS,
    classify_amount,
    format_dollars,
    io_price,
    is_table_rebuilt,
    parcel_indexes,
    query_writer,
    read_io_count,
    table_too_small_mistake,
)

MIN_UNINDEXED_READS = 100
"""A lower bound for the page reads without an index: the table exceeds the cache by more than this many pages."""

_MEASURE_BEFORE = "before = meter.execute(LOOKUP).reads\n"
_CREATE_ADDRESS_INDEX = 'parcels.query("create index parcel_address on parcel (address)")\n'
_MEASURE_AFTER = "meter.execute(LOOKUP)\nafter = meter.execute(LOOKUP).reads\n"
_PRICE_SAVING = "saved = (before - after) * 10 * 730 * 3600 * IO\n"


def _other_index_code(columns: str) -> str:
    create = f'parcels.query("create index other_index on parcel ({columns})")\n'
    return _MEASURE_BEFORE + create + _MEASURE_AFTER + _PRICE_SAVING


@exercise(
    "09.3",
    "Put a price on the lookup",
    hints=[
        "Without an index, PostgreSQL has to read every row to find one address.",
        "Index the column in the `where` clause of `LOOKUP`.",
        'parcels.query("create index parcel_address on parcel (...)")',
    ],
    wrong={
        "no-index": Wrong(
            _MEASURE_BEFORE + _MEASURE_AFTER + _PRICE_SAVING,
            "The table doesn't fit in the cache, so repeating the query doesn't help. Create an index.",
        ),
        "other-column": Wrong(
            _other_index_code("delivered"),
            "The query uses none of these indexes. It needs a plain index on `address`.",
        ),
        "other-name": Wrong(
            _other_index_code("address"),
            "It's the right index, but the next part expects the name `parcel_address`. Use that name in `create "
            "index`.",
        ),
        "whole-index": Wrong(
            _other_index_code("id, address"),
            "An index is sorted by its first column. To search another column, PostgreSQL reads the whole index. "
            "Make `address` the first column.",
        ),
        "measured-too-late": Wrong(
            _CREATE_ADDRESS_INDEX + _MEASURE_AFTER + _MEASURE_BEFORE + _PRICE_SAVING,
            "Without the index, the query reads hundreds of pages. `before` has to be measured while "
            "`parcel_address` doesn't exist.",
        ),
        "more-than-there-is": Wrong(
            "before = 50_000\n" + _CREATE_ADDRESS_INDEX + _MEASURE_AFTER + _PRICE_SAVING,
            "A query reads each page at most once. Measure with `meter.execute(LOOKUP).reads`.",
        ),
        "once-a-second": Wrong(
            _MEASURE_BEFORE + _CREATE_ADDRESS_INDEX + _MEASURE_AFTER + _PRICE_SAVING.replace("* 10 ", ""),
            "That's the saving for one query per second, and there are ten.",
        ),
    },
    variables=("before", "after", "saved"),
    prediction=Prediction(
        "abc",
        "b",
        "The query scans the whole table, which doesn't fit in the cache. You pay for each uncached page, however "
        "small the result is [8.30].",
        tempting="**a**. That would be true if the table fit in the cache.",
        ask="How large is your largest table, compared with its instance's memory?",
        question="A table is larger than the instance's cache, and has no index on the address. You look up one "
        "address, three times in a row. How many page reads does that take?",
    ),
)
def check_index_saves_reads(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the query uses an index, was measured without and with it, and that `saved` is correct."""
    if not (is_rebuilt := is_table_rebuilt(region)):
        _require_address_index(region, evidence)
    before = read_io_count(evidence, "before")
    if before < MIN_UNINDEXED_READS:
        seen = f"`before` is {before:g} page reads."
        if is_rebuilt:
            raise table_too_small_mistake(seen)
        if evidence.get("after") is None:
            raise Mistake(
                "stopped-halfway",
                f"{seen} The index is there, and `after` has no value.",
                "The page reads without the index, and with it.",
                "Look for an error in your answer's output.",
            )
        raise Mistake("measured-too-late", seen, "The page reads from before there was an index.")
    after = read_io_count(evidence, "after")
    if after > before / 10:
        raise Mistake(
            "not-after",
            f"`after` is {after:g} page reads, `before` was {before:g}.",
            "The number with the index, from the second run.",
            "After you create the index, run `after = meter.execute(LOOKUP).reads` twice.",
        )
    saved = read_number(evidence, "saved")
    correct = (before - after) * 10 * MONTH_SECONDS * io_price()
    if (outcome := classify_amount(saved, correct, {"once-a-second": correct / 10})) != CORRECT:
        raise Mistake(
            outcome,
            f"`saved` is {format_dollars(saved)}.",
            f"{before - after:g} fewer page reads, 10 times a second, for 730 hours.",
            "Multiply the saved page reads by 10, by the seconds in 730 hours, and by `IO`.",
        )
    return Passed(
        f"The query took {before:g} page reads without the index, and {after:g} with it. That saves "
        f"{format_dollars(saved)} a month."
    )


def _require_address_index(region: RegionView, evidence: Evidence) -> None:
    """Raise Mistake unless the query uses `parcel_address` efficiently and `before` is at most about the table's size
    in pages.
    """
    plan = " ".join(
        str(line)
        for (line,) in query_writer(region, "explain select id from parcel where address = 'Lane 17'")
    )
    if "Index" not in plan:
        secondary_indexes = {
            name: definition
            for name, definition in parcel_indexes(region).items()
            if not name.endswith("pkey")
        }
        seen = (
            "The query still reads the whole table. Apart from its primary key, `parcel` has "
            f"{'these indexes: ' + ', '.join(secondary_indexes) if secondary_indexes else 'no index'}."
        )
        raise Mistake(
            "other-column" if secondary_indexes else "no-index",
            seen,
            "The query finds its row through an index.",
        )
    ((table_pages,),) = query_writer(
        region, "select pg_relation_size('parcel') / current_setting('block_size')::int"
    )
    if (pages_read := _count_pages_read(region)) > table_pages / 20:
        raise Mistake(
            "whole-index",
            f"The query uses an index, but reads {pages_read} of its pages to find one address.",
            "A few pages, regardless of the cache.",
        )
    if "parcel_address" not in (existing_indexes := parcel_indexes(region)):
        raise Mistake(
            "other-name",
            f"`parcel` has these indexes: {', '.join(existing_indexes)}.",
            "One named `parcel_address`.",
        )
    before = read_io_count(evidence, "before")
    if before > table_pages * 1.1:
        raise Mistake(
            "more-than-there-is",
            f"`before` is {before:g} page reads, and the table has {table_pages} pages.",
            "The page reads that you measured without the index.",
        )


def _count_pages_read(region: RegionView) -> int:
    """Return the number of pages that the query reads, including cache hits."""
    plan = query_writer(region, "explain (analyze, buffers) select id from parcel where address = 'Lane 17'")
    (buffers_line, *_) = [str(line) for (line,) in plan if "Buffers:" in str(line)]
    return sum(int(count) for count in re.findall(r"(?:hit|read)=(\d+)", buffers_line))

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

_MEASURE_BEFORE = "before, _ = billed(ASK)\n"
_CREATE_ADDRESS_INDEX = 'billed("create index parcel_address on parcel (address)")\n'
_MEASURE_AFTER = "billed(ASK)\nafter, _ = billed(ASK)\n"
_PRICE_SAVING = "saved = (before - after) * 10 * 730 * 3600 * IO\n"
_DROP_INDEXES = (
    'billed("drop index if exists parcel_address", "drop index if exists parcel_delivered",\n'
    '       "drop index if exists parcel_both")\n'
)


@exercise(
    "09.3",
    "Fix it",
    hints=[
        "The query is looking for one address, and PostgreSQL has to look at every row. What would save it the "
        "trouble?",
        "An index on the column in the `where`. `billed(...)` runs any statement. For the dollars: saved page reads, "
        "times 10 a second, times the seconds in a month, times `IO`.",
        "Nearly all of it:\n"
        "before, _ = billed(ASK)\n"
        'billed("create index parcel_address on parcel (...)")\n'
        "billed(ASK)\n"
        "after, _ = billed(ASK)\n"
        "saved = (before - after) * 10 * MONTH * ... * IO",
    ],
    wrong={
        "no-index": Wrong(
            _MEASURE_BEFORE + _MEASURE_AFTER + _PRICE_SAVING,
            "A table that doesn't fit in the cache is fetched again each time. The query needs an index. Create it "
            "with `billed(...)`, which also commits it.",
        ),
        "other-column": Wrong(
            _MEASURE_BEFORE
            + 'billed("create index parcel_delivered on parcel (delivered)")\n'
            + _MEASURE_AFTER
            + _PRICE_SAVING,
            (
                "The query uses none of these indexes. It needs an ordinary index on the column in its `where`: the "
                "address. If the name `parcel_address` is taken, drop that index first."
            ),
            _DROP_INDEXES,
        ),
        "other-name": Wrong(
            _MEASURE_BEFORE
            + 'billed("create index where_to on parcel (address)")\n'
            + _MEASURE_AFTER
            + _PRICE_SAVING,
            "It's the right index, but the next part looks for it by its name, and would build it again. Rename it: "
            "`alter index ... rename to parcel_address`.",
            'billed("drop index where_to")\n',
        ),
        "whole-index": Wrong(
            _MEASURE_BEFORE
            + 'billed("create index parcel_both on parcel (id, address)")\n'
            + _MEASURE_AFTER
            + _PRICE_SAVING,
            (
                "Is the address the first column of your index? An index is sorted by its first column. To find a "
                "value in another column, PostgreSQL has to read the whole index, and that's only free while it's in "
                "the cache."
            ),
            _DROP_INDEXES,
        ),
        "measured-too-late": Wrong(
            _CREATE_ADDRESS_INDEX + "billed(ASK)\n" + _MEASURE_BEFORE + _MEASURE_AFTER + _PRICE_SAVING,
            "Did the index already exist when you measured, as it does when you run the cell a second time? Then drop "
            "it, and run the cell again. And of the two numbers that `billed` returns, keep the first.",
            _DROP_INDEXES,
        ),
        "more-than-there-is": Wrong(
            "before = 50_000\n" + _CREATE_ADDRESS_INDEX + _MEASURE_AFTER + _PRICE_SAVING,
            "One scan fetches each page at most once. Drop the index, measure with `billed(ASK)`, and keep the first "
            "of the two numbers.",
            _DROP_INDEXES,
        ),
        "once-a-second": Wrong(
            _MEASURE_BEFORE
            + _CREATE_ADDRESS_INDEX
            + _MEASURE_AFTER
            + "saved = (before - after) * 730 * 3600 * IO\n",
            "That's for one query a second. There are ten a second, so you save ten times as much.",
            _DROP_INDEXES,
        ),
    },
    variables=("before", "after", "saved"),
    prediction=Prediction(
        "abc",
        "b",
        "The table doesn't fit in the cache, so each scan fetches the missing pages again. The bill doesn't care how "
        "small the result is: it counts the pages that were read [8.30].",
        tempting="**a**. That's what caches are for, as long as the table fits.",
        ask="Do you know how large your largest table is, compared with the memory of its instance?",
        question="A table is larger than the instance's cache, and has no index that helps with an address. A "
        "query looks for one address, three times in a row. How many pages are read from storage?",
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
                "Did the cell stop because the index already existed, as it does the second time? Then run "
                '`billed("drop index parcel_address")` first. And of the two numbers from `billed`, keep the first.',
            )
        raise Mistake("measured-too-late", seen, "The page reads from before there was an index.")
    after = read_io_count(evidence, "after")
    if after > before / 10:
        raise Mistake(
            "not-after",
            f"`after` is {after:g} page reads, `before` was {before:g}.",
            "The number with the index, from the second run.",
            "Was the index there when you measured? It is now, so run `after, _ = billed(ASK)` twice.",
        )
    saved, correct = read_number(evidence, "saved"), (before - after) * 10 * MONTH_SECONDS * io_price()
    if (outcome := classify_amount(saved, correct, {"once-a-second": correct / 10})) != CORRECT:
        raise Mistake(
            outcome,
            f"`saved` is {format_dollars(saved)}.",
            f"{before - after:g} fewer page reads, 10 times a second, for 730 hours.",
            "Multiply the saved page reads by 10, by the seconds in 730 hours, and by `IO`.",
        )
    return Passed(
        f"{before:g} page reads before, {after:g} with the index: {format_dollars(saved)} less a month."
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
            "The query still reads the whole table. Indexes: "
            f"{', '.join(secondary_indexes) or 'only the primary key'}."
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
            "A few pages, whatever the cache holds.",
        )
    if "parcel_address" not in (existing_indexes := parcel_indexes(region)):
        raise Mistake(
            "other-name",
            f"Indexes of `parcel`: {', '.join(existing_indexes)}.",
            "One named `parcel_address`.",
        )
    before = read_io_count(evidence, "before")
    if before > table_pages * 1.1:
        raise Mistake(
            "more-than-there-is",
            f"`before` is {before:g} page reads, and the table has {table_pages} pages.",
            "What `billed(ASK)` returned without the index.",
        )


def _count_pages_read(region: RegionView) -> int:
    """Return the number of pages that the query reads, including cache hits."""
    plan = query_writer(region, "explain (analyze, buffers) select id from parcel where address = 'Lane 17'")
    (buffers_line, *_) = [str(line) for (line,) in plan if "Buffers:" in str(line)]
    return sum(int(count) for count in re.findall(r"(?:hit|read)=(\d+)", buffers_line))

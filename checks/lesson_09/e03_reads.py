import re

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import number
from .looks import (
    MONTH_SECONDS,
    RIGHT,
    dollars,
    indexes,
    io_price,
    metered,
    rebuilt,
    rows,
    stands_for,
    too_small,
)

LEAST_READS = 100
"""By more pages than this, the loaded table exceeds the cache."""

_BEFORE = "before, _ = billed(ASK)\n"
_ON_ADDRESS = 'billed("create index parcel_address on parcel (address)")\n'
_AFTER = "billed(ASK)\nafter, _ = billed(ASK)\n"
_SAVED = "saved = (before - after) * 10 * 730 * 3600 * IO\n"
_NO_INDEX = (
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
            _BEFORE + _AFTER + _SAVED,
            "A table that doesn't fit in the cache is fetched again each time. The query needs an index. Create it "
            "with `billed(...)`, which also commits it.",
        ),
        "other-column": Wrong(
            _BEFORE + 'billed("create index parcel_delivered on parcel (delivered)")\n' + _AFTER + _SAVED,
            "The query uses none of these. It needs an ordinary index on the column in its `where`: the address. If "
            "the name `parcel_address` is taken, drop that index first.",
            _NO_INDEX,
        ),
        "other-name": Wrong(
            _BEFORE + 'billed("create index where_to on parcel (address)")\n' + _AFTER + _SAVED,
            "It's the right index, but the next part looks for it by its name, and would build it again. Rename it: "
            "`alter index ... rename to parcel_address`.",
            'billed("drop index where_to")\n',
        ),
        "whole-index": Wrong(
            _BEFORE + 'billed("create index parcel_both on parcel (id, address)")\n' + _AFTER + _SAVED,
            "Is the address the first column of your index? An index is sorted by its first column. To find a value "
            "of any other, PostgreSQL has to go through all of it, and that's only free while it's in the cache.",
            _NO_INDEX,
        ),
        "measured-too-late": Wrong(
            _ON_ADDRESS + "billed(ASK)\n" + _BEFORE + _AFTER + _SAVED,
            "Did the index already exist when you measured, as it does when you run the cell a second time? Then drop "
            "it, and run the cell again. And of the two numbers that `billed` returns, keep the first.",
            _NO_INDEX,
        ),
        "more-than-there-is": Wrong(
            "before = 50_000\n" + _ON_ADDRESS + _AFTER + _SAVED,
            "One scan fetches each page at most once. Drop the index, measure with `billed(ASK)`, and keep the first "
            "of the two numbers.",
            _NO_INDEX,
        ),
        "once-a-second": Wrong(
            _BEFORE + _ON_ADDRESS + _AFTER + "saved = (before - after) * 730 * 3600 * IO\n",
            "That's for one query a second. There are ten a second, so you save ten times as much.",
            _NO_INDEX,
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
def check_reads(region: RegionView, evidence: Evidence) -> Passed:
    """The query uses an index now; it was measured without and with it."""
    if not (small := rebuilt(region)):
        _uses_an_index(region, evidence)
    before = metered(evidence, "before")
    if before < LEAST_READS:
        seen = f"`before` is {before:g} page reads."
        if small:
            raise too_small(seen)
        if evidence.get("after") is None:
            raise Mistake(
                "stopped-halfway",
                f"{seen} The index is there, and `after` has no value.",
                "The page reads without the index, and with it.",
                "Did the cell stop because the index already existed, as it does the second time? Then run "
                '`billed("drop index parcel_address")` first. And of the two numbers from `billed`, keep the first.',
            )
        raise Mistake("measured-too-late", seen, "The page reads from before there was an index.")
    after = metered(evidence, "after")
    if after > before / 10:
        raise Mistake(
            "not-after",
            f"`after` is {after:g} page reads, `before` was {before:g}.",
            "The number with the index, from the second run.",
            "Was the index there when you measured? It is now, so run `after, _ = billed(ASK)` twice.",
        )
    saved, right = number(evidence, "saved"), (before - after) * 10 * MONTH_SECONDS * io_price()
    if (found := stands_for(saved, right, {"once-a-second": right / 10})) != RIGHT:
        raise Mistake(
            found,
            f"`saved` is {dollars(saved)}.",
            f"{before - after:g} fewer page reads, 10 times a second, for 730 hours.",
            "The saved page reads × 10 × the seconds in 730 hours × `IO`.",
        )
    return Passed(f"{before:g} page reads before, {after:g} with the index: {dollars(saved)} less a month.")


def _uses_an_index(region: RegionView, evidence: Evidence) -> None:
    """Raises Mistake where it does not, or reads more than it needs."""
    plan = " ".join(
        str(line) for (line,) in rows(region, "explain select id from parcel where address = 'Lane 17'")
    )
    if "Index" not in plan:
        more = {name: on for name, on in indexes(region).items() if not name.endswith("pkey")}
        seen = f"The query still reads the whole table. Indexes: {', '.join(more) or 'only the primary key'}."
        raise Mistake(
            "other-column" if more else "no-index", seen, "The query finds its row through an index."
        )
    ((pages,),) = rows(region, "select pg_relation_size('parcel') / current_setting('block_size')::int")
    if (touched := _touched(region)) > pages / 20:
        raise Mistake(
            "whole-index",
            f"The query uses an index, but reads {touched} of its pages to find one address.",
            "A few pages, whatever the cache holds.",
        )
    if "parcel_address" not in (there := indexes(region)):
        raise Mistake(
            "other-name", f"Indexes of `parcel`: {', '.join(there)}.", "One named `parcel_address`."
        )
    before = metered(evidence, "before")
    if before > pages * 1.1:
        raise Mistake(
            "more-than-there-is",
            f"`before` is {before:g} page reads, and the table has {pages} pages.",
            "What `billed(ASK)` returned without the index.",
        )


def _touched(region: RegionView) -> int:
    """Pages that the query looks at, in the cache or not."""
    plan = rows(region, "explain (analyze, buffers) select id from parcel where address = 'Lane 17'")
    (found, *_) = [str(line) for (line,) in plan if "Buffers:" in str(line)]
    return sum(int(count) for count in re.findall(r"(?:hit|read)=(\d+)", found))

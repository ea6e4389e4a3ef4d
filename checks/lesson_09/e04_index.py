from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_numbers
from .common import (
    IO_KIND_COUNT,
    advise_on_format_mistake,
    is_table_rebuilt,
    parcel_indexes,
    table_too_small_mistake,
)

ADDRESS_INDEX_PREFIX, NOTE_INDEX_PREFIX = "(address", "(note"
"""The start of the column list in an index definition."""
MIN_WRITES = 20
"""A lower bound for the log writes of 300 new parcels, whose 120 KB are billed as 30 writes."""
MIN_READS_WITH_INDEX = 100
"""A lower bound for the page reads while the index on `note` exists: nearly every insert then reads another page."""

_MEASURE_WITH = "with_it = billed(*arrivals())\n"
_MEASURE_WITHOUT = "without = billed(*arrivals())\n"
_RECREATE_INDEXES = (
    'billed("create index if not exists parcel_address on parcel (address)",\n'
    '       "create index if not exists parcel_note on parcel (note)")\n'
)


@exercise(
    "09.4",
    "Which one goes?",
    hints=[
        "Measure first, then drop.",
        "`select indexrelname, idx_scan from pg_stat_user_indexes`: which one has 0 scans? (You need the primary key "
        "either way.)",
        "Nearly all of it:\n"
        "with_it = billed(*arrivals())\n"
        'billed("drop index parcel_...")\n'
        "without = billed(*...)",
    ],
    wrong={
        "still-there": Wrong(
            _MEASURE_WITH + _MEASURE_WITHOUT,
            "The unused index is still there. Find the one with `idx_scan` 0, drop it, and then measure `without`. "
            "(An index that you've just created again starts at 0, too. Run `billed(*WORKDAY)` first.)",
        ),
        "the-wrong-one": Wrong(
            _MEASURE_WITH + 'billed("drop index parcel_address")\n' + _MEASURE_WITHOUT,
            (
                "Every question at the counter needs this index. Create it again, and drop the other index, which "
                "nobody has ever used: the one on the note."
            ),
            _RECREATE_INDEXES,
        ),
        "all-gone": Wrong(
            _MEASURE_WITH
            + 'billed("drop index parcel_address", "drop index parcel_note")\n'
            + _MEASURE_WITHOUT,
            "Without an index on the address, every question at the counter reads the whole table again. Create it "
            'again: `billed("create index parcel_address on parcel (address)")`.',
            _RECREATE_INDEXES,
        ),
        "dropped-first": Wrong(
            'billed("drop index parcel_note")\n' + _MEASURE_WITH + _MEASURE_WITHOUT,
            "Was the index already gone when you measured `with_it`, as it is when you run the cell a second time? "
            "Create it again with `billed(EXTRA)`, measure, then drop it.",
            _RECREATE_INDEXES,
        ),
        "measured-too-early": Wrong(
            _MEASURE_WITH + _MEASURE_WITHOUT + 'billed("drop index parcel_note")\n',
            "Did the index still exist when you measured `without`? It's gone now, so measure again: "
            "`without = billed(*arrivals())`.",
            _RECREATE_INDEXES,
        ),
        "not-the-arrivals": Wrong(
            'with_it = billed(ASK)\nbilled("drop index parcel_note")\nwithout = billed(ASK)\n',
            "300 new parcels write more log than that. Did you measure something else? Create the index again with "
            "`billed(EXTRA)`, and measure `billed(*arrivals())` before and after you drop it.",
            _RECREATE_INDEXES,
        ),
    },
    variables=("with_it", "without"),
    prediction=Prediction(
        "abc",
        "c",
        "Every new row needs an entry in every index. The right index page must be in the cache for that. If it "
        "isn't, it's fetched, as one 8 KB read [8.30]. And the entry itself is written to the log, too [8.31].",
        tempting="**a**. An index that nobody reads seems to do nothing.",
        ask="Would you dare to drop an index? What would you check first?",
        question="A table gets many new rows, and it has an index on a text that's different in every row. No "
        "query uses this index. What does it cost?",
    ),
)
def check_unused_index_dropped(region: RegionView, evidence: Evidence) -> Passed:
    """Check that only the index on the note was dropped, and that the inserts were measured with and without it."""
    definitions = parcel_indexes(region)
    has_index = {
        prefix: any(
            definition.partition("(")[1] and f"({definition.partition('(')[2]}".startswith(prefix)
            for definition in definitions.values()
        )
        for prefix in (ADDRESS_INDEX_PREFIX, NOTE_INDEX_PREFIX, "(id")
    }
    seen = f"Indexes of `parcel`: {', '.join(sorted(definitions)) or 'none'}."
    expected = "All indexes except the one that nobody has used."
    if is_rebuilt := is_table_rebuilt(region):
        has_index = {ADDRESS_INDEX_PREFIX: True, NOTE_INDEX_PREFIX: False, "(id": True}
    if not has_index[ADDRESS_INDEX_PREFIX] and not has_index[NOTE_INDEX_PREFIX]:
        raise Mistake("all-gone", seen, expected)
    if not has_index[ADDRESS_INDEX_PREFIX]:
        raise Mistake("the-wrong-one", seen, expected)
    if has_index[NOTE_INDEX_PREFIX]:
        _read_io_counts(evidence, "with_it")  # Raises if the learner hasn't started yet.
        raise Mistake("still-there", seen, expected)
    if not has_index["(id"]:
        raise Mistake(
            "no-key",
            seen,
            expected,
            "The primary key keeps the same parcel from being stored twice. Bring it back: `alter table parcel add "
            "primary key (id)`.",
        )
    with_index, without_index = _read_io_counts(evidence, "with_it"), _read_io_counts(evidence, "without")
    for name, (reads, writes) in (("with_it", with_index), ("without", without_index)):
        if writes < MIN_WRITES:
            seen = f"`{name}` has {reads:g} page reads and {writes:g} log writes."
            raise (
                table_too_small_mistake(seen)
                if is_rebuilt
                else Mistake("not-the-arrivals", seen, "What `arrivals()` costs.")
            )
    if with_index[0] - without_index[0] < 20 or without_index[0] > with_index[0] / 3:
        seen = f"Page reads in `with_it`: {with_index[0]:g}, in `without`: {without_index[0]:g}."
        expected = "Many with the index, and few without it."
        if is_rebuilt:
            raise table_too_small_mistake(seen)
        if with_index[0] >= MIN_READS_WITH_INDEX:
            raise Mistake("measured-too-early", seen, expected)
        if without_index[0] >= MIN_READS_WITH_INDEX:
            raise Mistake("swapped", seen, expected, "Are the two variables the wrong way around?")
        raise Mistake("dropped-first", seen, expected)
    return Passed(
        f"300 new rows: {with_index[0]:g} page reads and {with_index[1]:g} log writes with the index, "
        f"{without_index[0]:g} and {without_index[1]:g} without it."
    )


def _read_io_counts(evidence: Evidence, name: str) -> list[float]:
    """Return the page reads and log writes that a notebook variable holds."""
    with advise_on_format_mistake(
        f"Keep both numbers that `billed` returns: `{name} = billed(*arrivals())`."
    ):
        return read_numbers(evidence, name, IO_KIND_COUNT)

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

# The start of the column list in an index definition.
ADDRESS_INDEX_PREFIX = "(address"
NOTE_INDEX_PREFIX = "(note"

MIN_WRITES = 20
"""A lower bound for the log writes of 300 new parcels, whose 120 KB are billed as 30 writes."""
MIN_READS_WITH_INDEX = 180
"""A lower bound for the page reads while the index on `note` exists: nearly every insert then reads another page.

Without that index, the inserts still read about 100 pages after a rollback, which empties the cache.
"""

_MEASURE_WITH = "with_index = meter.execute(ADD_PARCELS)\n"
_MEASURE_WITHOUT = "without_index = meter.execute(ADD_PARCELS)\n"
_DROP_NOTE_INDEX = 'parcels.query("drop index parcel_note")\n'
_DROP_ADDRESS_INDEX = 'parcels.query("drop index parcel_address")\n'


@exercise(
    "09.4",
    "Drop the unused index",
    hints=[
        "Measure first, and drop the index afterward.",
        "The unused index is the one whose `idx_scan` is 0.",
        _MEASURE_WITH + 'parcels.query("drop index parcel_...")\nwithout_index = ...',
    ],
    wrong={
        "still-there": Wrong(
            _MEASURE_WITH + _MEASURE_WITHOUT,
            "The unused index still exists. Drop the one whose `idx_scan` is 0, and then measure again.",
        ),
        "the-wrong-one": Wrong(
            _MEASURE_WITH + _DROP_ADDRESS_INDEX + _MEASURE_WITHOUT,
            "The lookups by address need that index. Drop the one whose `idx_scan` is 0.",
        ),
        "all-gone": Wrong(
            _MEASURE_WITH + _DROP_ADDRESS_INDEX + _DROP_NOTE_INDEX + _MEASURE_WITHOUT,
            "Without an index on the address, each lookup reads the whole table. Drop only the unused one.",
        ),
        "dropped-first": Wrong(
            _DROP_NOTE_INDEX + _MEASURE_WITH + _MEASURE_WITHOUT,
            "The first measurement has too few reads for a table with that index. Measure before you drop it.",
        ),
        "measured-too-early": Wrong(
            _MEASURE_WITH + _MEASURE_WITHOUT + _DROP_NOTE_INDEX,
            "The second measurement still has many reads. Take it after you drop the index.",
        ),
        "not-the-arrivals": Wrong(
            (_MEASURE_WITH + _DROP_NOTE_INDEX + _MEASURE_WITHOUT).replace("ADD_PARCELS", "LOOKUP"),
            "Inserting 300 parcels takes more log writes than that. Measure `ADD_PARCELS` both times.",
        ),
    },
    variables=("with_index", "without_index"),
    prediction=Prediction(
        "abc",
        "c",
        "Each new row needs an entry in each index. That takes a read if the index page isn't cached [8.30], and the "
        "entry is written to the log [8.31].",
        tempting="**a**. An index that no query uses seems to do nothing.",
        ask="What would you check before dropping an index in production?",
        question="A table gets many inserts, and has an index on a column with random text. No query uses that "
        "index. What does it cost?",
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
    seen = (
        f"`parcel` has these indexes: {', '.join(sorted(definitions))}."
        if definitions
        else "`parcel` has no index."
    )
    expected = "All indexes except the unused one."
    if is_rebuilt := is_table_rebuilt(region):
        has_index = {ADDRESS_INDEX_PREFIX: True, NOTE_INDEX_PREFIX: False, "(id": True}
    if not has_index[ADDRESS_INDEX_PREFIX] and not has_index[NOTE_INDEX_PREFIX]:
        raise Mistake("all-gone", seen, expected)
    if not has_index[ADDRESS_INDEX_PREFIX]:
        raise Mistake("the-wrong-one", seen, expected)
    if has_index[NOTE_INDEX_PREFIX]:
        for name in ("with_index", "without_index"):
            _read_io_counts(evidence, name)  # Raises if the learner hasn't come this far.
        raise Mistake("still-there", seen, expected)
    if not has_index["(id"]:
        raise Mistake(
            "no-key",
            seen,
            expected,
            "The primary key keeps the same parcel from being stored twice. Drop only the unused index.",
        )
    with_index = _read_io_counts(evidence, "with_index")
    without_index = _read_io_counts(evidence, "without_index")
    for name, (reads, writes) in (("with_index", with_index), ("without_index", without_index)):
        if writes < MIN_WRITES:
            seen = f"`{name}` has {reads:g} page reads and {writes:g} log writes."
            raise (
                table_too_small_mistake(seen)
                if is_rebuilt
                else Mistake("not-the-arrivals", seen, "The I/Os of inserting 300 parcels.")
            )
    if with_index[0] < MIN_READS_WITH_INDEX or without_index[0] > with_index[0] / 3:
        seen = f"`with_index` has {with_index[0]:g} page reads, and `without_index` has {without_index[0]:g}."
        expected = "Many with the index, and few without it."
        if is_rebuilt:
            raise table_too_small_mistake(seen)
        if with_index[0] >= MIN_READS_WITH_INDEX:
            raise Mistake("measured-too-early", seen, expected)
        if without_index[0] >= MIN_READS_WITH_INDEX:
            raise Mistake(
                "swapped",
                seen,
                expected,
                "The two results look swapped. The larger one should be `with_index`.",
            )
        raise Mistake("dropped-first", seen, expected)
    return Passed(
        f"With the index, inserting 300 rows took {with_index[0]:g} page reads and {with_index[1]:g} log writes. "
        f"Without it, that took {without_index[0]:g} page reads and {without_index[1]:g} log writes."
    )


def _read_io_counts(evidence: Evidence, name: str) -> list[float]:
    """Return the page reads and log writes that a notebook variable holds."""
    with advise_on_format_mistake(f"Keep the whole result: `{name} = meter.execute(ADD_PARCELS)`."):
        return read_numbers(evidence, name, IO_KIND_COUNT)

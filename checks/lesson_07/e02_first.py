from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number
from .common import (
    MANUAL_READERS,
    POOL_SIZE,
    auto_scaled_readers,
    fetch_readers,
    register_code,
    scale_out_times,
)

_ADD_MANUAL_READERS = 'rail.add_instance("rail-2")\nrail.add_instance("rail-3")\n'
_RECONNECT = "app.set_connections(0)\napp.set_connections(8)\napp.watch(4)\n"


@exercise(
    "07.2",
    "Trigger a scale-out",
    hints=[
        "Adding two readers isn't enough. The metric counts only connections to readers. Where are the app's?",
        "They were opened before there was a reader, so they are on the writer. `app.set_connections(0)` closes them.",
        "After adding both readers:\n"
        "app.set_connections(0)\n"
        "app.set_connections(...)\n"
        "app.watch(4)\n"
        "added_count = len(rail.readers()) - ...",
    ],
    wrong={
        "not-by-hand": Wrong(
            "added_count = 2\n",
            "Add both readers with `rail.add_instance(...)`. Without a reader, the policy has no metric.",
        ),
        "still-at-the-writer": Wrong(
            _ADD_MANUAL_READERS + "added_count = len(rail.readers()) - 2\n",
            "The metric counts only connections to readers, and the app's first connections went to the writer. "
            "Close them, and open 8 new ones. Then wait with `app.watch(4)`.",
        ),
        "by-the-minimum": Wrong(
            _ADD_MANUAL_READERS + register_code(4) + "app.watch(4)\nadded_count = 2\n",
            "A higher minimum adds readers regardless of the load. Leave it at 0, and let the policy add them.",
        ),
        "other-number": Wrong(
            _ADD_MANUAL_READERS + _RECONNECT + "added_count = 4\n",
            "That's the total number of readers. Subtract the two that you added yourself.",
        ),
    },
    variables=("added_count",),
    prediction=Prediction(
        "abc",
        "c",
        "The target calls for four readers. Your two count toward that [6.4], so auto scaling adds two.",
        tempting="**a**. That's the total, but two readers already exist.",
        ask="What else adds and removes servers in your systems? Do those tools know about each other?",
        question="You've added two readers manually, and they have 8 connections in total. The target is 2 "
        "connections per reader. How many readers does auto scaling **add**?",
    ),
)
def check_first_scale_out(region: RegionView, evidence: Evidence) -> Passed:
    """Check that both manual readers exist, and that the scale-out alarm added readers.

    `added_count` must count only the readers that auto scaling added.
    """
    readers = fetch_readers(region)
    auto_scaled = auto_scaled_readers(readers)
    if not readers.keys() >= MANUAL_READERS:
        raise Mistake(
            "not-by-hand",
            f"The cluster's readers: {format_names(readers)}.",
            f"{format_names(MANUAL_READERS)} among them, added by you.",
        )
    if not auto_scaled:
        raise Pending(
            "still-at-the-writer",
            f"The cluster's readers: {format_names(readers)}. Auto scaling hasn't added any.",
            "At least one reader added by auto scaling.",
        )
    if not scale_out_times(region):
        raise Mistake(
            "by-the-minimum",
            f"{len(auto_scaled)} readers were added, but not because of an alarm.",
            "Readers that the policy added.",
        )
    answer = read_number(evidence, "added_count")
    if answer != len(auto_scaled):
        raise Mistake(
            "other-number" if answer == len(readers) else "miscounted",
            f"`added_count` is {answer:g}. There are {len(readers)} readers, {len(MANUAL_READERS)} of them added "
            "by you.",
            "The number that auto scaling added.",
        )
    return Passed(
        f"{len(MANUAL_READERS)} added by you, and {len(auto_scaled)} by auto scaling: {len(readers)} readers for "
        f"{POOL_SIZE} connections."
    )

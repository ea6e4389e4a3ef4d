from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number
from .common import (
    DELETE_READERS_CODE,
    MANUAL_READERS,
    PASSENGERS,
    auto_scaled_readers,
    fetch_readers,
    scale_out_times,
)

_ADD_MANUAL_READERS = 'add("rail-2", size="db.t4g.medium")\nadd("rail-3", size="db.t4g.medium")\n'


@exercise(
    "07.2",
    "Repair it, and count",
    leaves="""
for name in ("rail-2", "rail-3"):
    add(name)
board(0)
board(8)
watch(4)
""",
    hints=[
        "Adding two readers isn't enough. Whose connections does the metric count, and where are the passengers?",
        "They arrived before there was a reader, so they're on the writer, and they stay there. `board(0)` sends "
        "them home.",
        "Nearly all of it:\n"
        'add("rail-2", size="db.t4g.medium")\n'
        "... the other one\n"
        "board(0)\n"
        "board(...)\n"
        "watch(4)\n"
        "made = ...  # all readers, minus your two",
    ],
    wrong={
        "still-at-the-writer": Wrong(
            _ADD_MANUAL_READERS + "made = len(readers()) - 2\n",
            (
                "The readers are there, but they're idle. The passengers arrived before them and are still on the "
                "writer, which the metric doesn't count. Send them home, have them come back, and then watch."
            ),
            DELETE_READERS_CODE,
        ),
        "by-the-minimum": Wrong(
            _ADD_MANUAL_READERS
            + "scaling.register_scalable_target(**TARGET, MinCapacity=4, MaxCapacity=6)\nwatch(4)\nmade = 2\n",
            "A minimum creates readers, too, with or without a load, day and night. Set it back to 0, delete those "
            "two, and leave it to the policy.",
            "scaling.register_scalable_target(**TARGET, MinCapacity=0)\n" + DELETE_READERS_CODE,
        ),
        "other-number": Wrong(
            _ADD_MANUAL_READERS + "board(0)\nboard(8)\nwatch(4)\nmade = 4\n",
            "Four is how many there are. Two of them are yours, and they count toward the average. Auto scaling "
            "added the rest.",
            DELETE_READERS_CODE,
        ),
    },
    variables=("made",),
    prediction=Prediction(
        "abc",
        "c",
        (
            "The target calls for four readers. Your two count, because the average covers all readers [6.4], so two "
            "are added."
        ),
        tempting="**a**. That's how many are needed in total. But two readers are already there.",
        ask="Who else adds and removes machines in your systems? Do they know about each other?",
        question="You've added two readers by hand, and 8 passengers are connected to them. Now "
        "auto scaling starts, with a target of 2 connections per reader. How many readers does it **add**?",
    ),
)
def check_first_scale_out(region: RegionView, evidence: Evidence) -> Passed:
    """Check that both manual readers exist, and that the scale-out alarm added readers.

    `made` must count only the readers that auto scaling added.
    """
    readers = fetch_readers(region)
    auto_scaled = auto_scaled_readers(readers)
    if not readers.keys() >= MANUAL_READERS:
        raise Mistake(
            "not-by-hand",
            f"The cluster's readers: {format_names(readers)}.",
            f"{format_names(MANUAL_READERS)} among them, added by you.",
            'Run `add("rail-2", size="db.t4g.medium")`, and the same for rail-3.',
        )
    if not auto_scaled:
        raise Pending(
            "still-at-the-writer",
            f"The cluster's readers: {format_names(readers)}. Auto scaling hasn't added any.",
            "Passengers on the readers, so that auto scaling adds more.",
        )
    if not scale_out_times(region):
        raise Mistake(
            "by-the-minimum",
            f"{len(auto_scaled)} readers were added, but not because of an alarm.",
            "Readers that the policy added.",
        )
    answer = read_number(evidence, "made")
    if answer != len(auto_scaled):
        raise Mistake(
            "other-number" if answer == len(readers) else "miscounted",
            f"`made` is {answer:g}. There are {len(readers)} readers, {len(MANUAL_READERS)} of them added by hand.",
            "The number that auto scaling added.",
        )
    return Passed(
        f"{len(MANUAL_READERS)} by hand plus {len(auto_scaled)} from auto scaling: {len(readers)} readers for "
        f"{PASSENGERS} passengers."
    )

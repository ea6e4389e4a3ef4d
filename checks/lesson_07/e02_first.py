from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import names, number
from .looks import BY_HAND, LOAD, NO_READERS, added_by_policy, own, the_readers

_BY_HAND = 'add("rail-2", size="db.t4g.medium")\nadd("rail-3", size="db.t4g.medium")\n'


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
            _BY_HAND + "made = len(readers()) - 2\n",
            "The readers are there, but they're idle. The passengers arrived before them and are still on the "
            "writer, where nobody counts them. Send them home, have them come back, and then watch.",
            NO_READERS,
        ),
        "by-the-minimum": Wrong(
            _BY_HAND
            + "scaling.register_scalable_target(**TARGET, MinCapacity=4, MaxCapacity=6)\nwatch(4)\nmade = 2\n",
            "A minimum creates readers, too, with or without a load, day and night. Set it back to 0, delete those "
            "two, and leave it to the policy.",
            "scaling.register_scalable_target(**TARGET, MinCapacity=0)\n" + NO_READERS,
        ),
        "other-number": Wrong(
            _BY_HAND + "board(0)\nboard(8)\nwatch(4)\nmade = 4\n",
            "Four is how many there are. Two of them are yours, and they count toward the average. Auto scaling "
            "added the rest.",
            NO_READERS,
        ),
    },
    variables=("made",),
    prediction=Prediction(
        "abc",
        "c",
        "Four readers are wanted, and yours count, because the average covers all readers [6.4]. So two are "
        "added.",
        tempting="**a**. That's how many are wanted in all. But two readers are already there.",
        ask="Who else adds and removes machines in your systems? Do they know about each other?",
        question="You've added two readers by hand, and 8 passengers are connected to them. Now "
        "auto scaling starts, with a target of 2 connections per reader. How many readers does it **add**?",
    ),
)
def check_first(region: RegionView, evidence: Evidence) -> Passed:
    """The two by hand are there, a high alarm has led to two more, and the learner has counted them."""
    readers = the_readers(region)
    found = own(readers)
    if not readers.keys() >= BY_HAND:
        raise Mistake(
            "not-by-hand",
            f"The cluster's readers: {names(readers)}.",
            f"{names(BY_HAND)} among them, added by you.",
            'Run `add("rail-2", size="db.t4g.medium")`, and the same for rail-3.',
        )
    if not found:
        raise Pending(
            "still-at-the-writer",
            f"The cluster's readers: {names(readers)}. Auto scaling hasn't added any.",
            "Passengers on the readers, so that auto scaling adds more.",
        )
    if not added_by_policy(region):
        raise Mistake(
            "by-the-minimum",
            f"{len(found)} readers were added, but not because of an alarm.",
            "Readers that the policy added.",
        )
    told = number(evidence, "made")
    if told != len(found):
        raise Mistake(
            "other-number" if told == len(readers) else "miscounted",
            f"`made` is {told:g}. There are {len(readers)} readers, {len(BY_HAND)} of them added by hand.",
            "The number that auto scaling added.",
        )
    return Passed(
        f"{len(BY_HAND)} by hand plus {len(found)} from auto scaling: {len(readers)} readers for {LOAD} "
        "passengers."
    )

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.availability import Placement, Rates, lost_within, mean_time_to_loss
from aurora_lab.models.quorum import AURORA_QUORUM

from ..looks import IN_SECONDS, available, cluster_of, number
from .looks import CLUSTER, told

SIZES = [1, 10, 100, 1000, 10000]
"""Gigabytes of a segment."""
LIMIT = 1e-8
ROUNDED, LOOKED_LATE = 0.1, 2.0
"""Seconds by which a time may be shorter than the event log's, and longer: a stopwatch runs until the next look."""

_DESTROY = """
lab.fault("storage-node", "b1", "destroy")
while (seconds := repair_time("b1")) is None:
    time.sleep(0.1)
"""


@exercise(
    "04.7",
    "Measure a repair, and choose a size",
    leaves="",
    hints=[
        "The repair starts on its own. You just keep asking until it's done.",
        "Use a loop: as long as `seconds` is None, sleep a little, and call `repair_time` again. For the size, print "
        "`risk(size)` for each of the `sizes`, or read the plot.",
        "Nearly all of it:\n"
        'lab.fault("storage-node", "b1", ...)\n'
        "seconds = None\n"
        "while seconds is None:\n"
        "    time.sleep(0.1)\n"
        '    seconds = repair_time("...")\n'
        "segment = max(size for size in sizes if risk(size) < ...)",
    ],
    wrong={
        "killed-only": Wrong(
            'lab.fault("storage-node", "b1")\nlab.fault("storage-node", "b1", "undo")\nseconds, segment = 1.0, 10\n',
            'A node that was killed still has its copy, and only has to catch up. With `"destroy"`, the copy is gone.',
            "mend()\n",
        ),
        "other-time": Wrong(
            _DESTROY + "seconds, segment = seconds + 10, 10\n",
            'Where does your number come from? Store what `repair_time("b1")` returns, just as it is. The paper\'s '
            "10 s are for 10 GB on AWS's disks, and a stopwatch of your own runs on until you look.",
        ),
        "the-largest": Wrong(
            'seconds = repair_time("b1")\nsegment = max(sizes)\n',
            "A segment that big takes hours to repair, and one copy is missing the whole time. Look at the plot: "
            "it's far above the line.",
        ),
        "the-smallest": Wrong(
            'seconds = repair_time("b1")\nsegment = min(sizes)\n',
            "The risk is under the limit, but so is the risk of a larger size. Segments this small mean ten times as "
            "many to manage, so take the largest one that's safe enough.",
        ),
    },
    variables=("seconds", "segment"),
    prediction=Prediction(
        "abc",
        "c",
        "The storage repairs itself: a failed segment is rebuilt from the other copies [1.14].",
        tempting="**b**. The writer wrote it all, so it should know.",
        ask="Why is it good news for your application that the writer isn't involved?",
        question="One of the six storage nodes loses its disk. Who rebuilds its copy?",
    ),
)
def check_repair(region: RegionView, evidence: Evidence) -> Passed:
    """b1 was destroyed and rebuilt; its time as the event log has it; and the size that the model allows."""
    available(cluster_of(region, CLUSTER))
    events = [(at, text) for at, text in told(region) if text.startswith("Storage node b1 ")]
    destroyed = [at for at, text in events if text.endswith("destroyed.")]
    if not destroyed:
        kind = "killed-only" if any(text.endswith("killed.") for _, text in events) else "not-destroyed"
        raise Mistake(
            kind,
            "The event log doesn't show that `b1` was destroyed.",
            "`b1`, without its copy.",
            'The fault has three parts: `"storage-node", "b1", "destroy"`.',
        )
    rebuilt = [(at, text) for at, text in events if "has been rebuilt from" in text and at > destroyed[-1]]
    if not rebuilt:
        raise Mistake(
            "not-rebuilt",
            "`b1` was destroyed, and hasn't been rebuilt yet.",
            "It's rebuilt.",
            'Wait a moment, and run only `seconds = repair_time("b1")` again. The whole cell would destroy the copy '
            "once more.",
        )
    if evidence.get("seconds") is None:
        raise Mistake(
            "no-time",
            "`b1` has been rebuilt, but there's no number in `seconds`.",
            "How long the repair took.",
            "Did your cell ask before the repair was done? Until then, `repair_time` returns `None`. Ask in a loop, "
            'until `seconds = repair_time("b1")` gives you a number.',
        )
    seconds, segment = number(evidence, "seconds", IN_SECONDS), number(evidence, "segment")
    # A second try destroys the copy again, and on a loaded machine a repair may be done twice: any of them counts.
    repairs = [at for at, text in events if "has been rebuilt from" in text and at > destroyed[0]]
    times = [(at - max(lost for lost in destroyed if lost < at)).total_seconds() for at in repairs]
    fitting = [each for each in times if -ROUNDED <= seconds - each <= LOOKED_LATE]
    if not fitting:
        raise Mistake(
            "other-time",
            f"`seconds` is {seconds:g}.",
            f"According to the event log, it took {times[-1]:.1f} s.",
        )
    took = min(fitting, key=lambda each: abs(each - seconds))
    chances = {size: _risk(size) for size in SIZES}
    seen, expected = f"`segment` is {segment:g} GB.", "The largest size whose risk is under 1 in 100 million."
    if segment == max(SIZES):
        raise Mistake("the-largest", seen, expected)
    if segment == min(SIZES):
        raise Mistake("the-smallest", seen, expected)
    if segment not in SIZES:
        raise Mistake(
            "no-size",
            f"`segment` is {segment:g}.",
            expected,
            f"That isn't one of the five `sizes`, {SIZES}. Store the size itself, not its risk or its index.",
        )
    if (chance := chances[int(segment)]) >= LIMIT:
        raise Mistake(
            "other-size", seen, expected, f"`risk({segment:g})` is {chance:.1e}, which is more than 1e-8."
        )
    who = rebuilt[0][1].removesuffix(".").rpartition(" ")[2]
    return Passed(
        f"{who} gave b1 its copy after {took:.1f} s. In the model, a segment of {segment:g} GB loses its read "
        f"quorum in one case out of {1 / chances[int(segment)]:,.0f}."
    )


def _risk(gigabytes: float) -> float:
    """The chance that a group without one AZ loses its read quorum in 6 hours; 10 GB in 10 s (FACTS 2.3)."""
    rates = Rates(copy_mttf=8766, copy_mttr=gigabytes / 3600, az_mttf=1e15, az_mttr=1)
    return lost_within(6, mean_time_to_loss(AURORA_QUORUM.read, Placement((2, 2)), rates))

import re
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import cluster_of, writer_of
from .looks import CLUSTER, Gate, the_gate

OUT = re.compile(r"AZ (\S+) is out")
LONE = "toll-1"


def _alone(rescue: str) -> str:
    return f"""
def rescue():
    lab.fault("az", zone)
    {rescue}

alone = watch("alone", plain, rescue)
"""


_BACK = 'lab.fault("az", zone, "undo")\nsettle()\n'
_ONE_AGAIN = """
for name in ("us-west-2a", "us-west-2b", "us-west-2c"):
    lab.fault("az", name, "undo")
zone = keep_only("toll-1")
ask("delete from payment where gate = 'alone'")
"""


@exercise(
    "08.8",
    "Be the one who acts",
    leaves="",
    hints=[
        "Which AZs are still up when `us-west-2a` is down? Any of them will do.",
        "`add(name, zone)` creates an instance. Call it in `rescue`, after the fault. Then give `rescue` to `watch`, "
        "without parentheses.",
        "Nearly all of it:\n"
        "def rescue():\n"
        '    lab.fault("az", zone)\n'
        '    add("toll-4", ...)\n'
        'alone = watch("alone", plain, rescue)\n'
        'lab.fault("az", zone, ...)',
    ],
    wrong={
        "waited-for-the-az": Wrong(
            _alone('time.sleep(1)\n    lab.fault("az", zone, "undo")'),
            "On AWS, you can't bring an AZ back, and nobody knows how long it will be down. Add an instance in another "
            "AZ.",
            _ONE_AGAIN,
        ),
        "same-az": Wrong(
            _alone('add("toll-4", zone)') + _BACK,
            "An instance created there has to wait until its AZ is back, and the bridge waits with it. Delete toll-4, "
            "and add it in another AZ.",
            _ONE_AGAIN,
        ),
        "still-out": Wrong(
            _alone('add("toll-4", "us-west-2c")'),
            "The bridge is open, but `toll-1` can't run while its AZ is down, so you still have only one instance. "
            "Bring the AZ back.",
            _ONE_AGAIN,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Aurora recreates the instance only in the same AZ. If that AZ is down, you have to create one elsewhere. "
        "The data is still there [4.12].",
        tempting="**a**. The data is in three AZs, so the instance could start in any of them.",
        ask="Who at your company could create an instance at night, and would know that they have to?",
        question="An Aurora cluster has only one instance, and the whole AZ of that instance fails. What does "
        "Aurora do?",
    ),
)
def check_alone(region: RegionView, _evidence: Evidence) -> Passed:
    """While the AZ of the only instance was out, one that was made by hand in another AZ took over."""
    _writer_is_there(region)
    alone = the_gate(region, "alone")
    moment, zone = _outage(region, alone)
    if len(alone.instances) < 2:
        raise _nobody(region, alone, moment, zone)
    if not is_back(region, zone, moment):
        raise Mistake("still-out", f"{zone} is still down.", "It's back up.")
    return Passed(
        f"{zone} failed, and {alone.instances[0]} with it. It took {alone.gap:.1f} s before "
        f"anybody could pay again: at {alone.instances[-1]}, which you had added."
    )


def outages(region: RegionView) -> list[tuple[datetime, str]]:
    """When which AZ was taken away, oldest first."""
    return [
        (event["Date"], told[1]) for event in region.events(CLUSTER) if (told := OUT.match(event["Message"]))
    ]


def is_back(region: RegionView, zone: str, since: datetime, until: datetime | None = None) -> bool:
    """Whether an AZ came back after a moment (and before another)."""
    return any(
        event["Message"] == f"AZ {zone} is back." and since < event["Date"] <= (until or event["Date"])
        for event in region.events(CLUSTER)
    )


def _writer_is_there(region: RegionView) -> None:
    """Nobody answers while the AZ of the writer is out, and nobody else can take over."""
    writer = writer_of(cluster_of(region, CLUSTER))
    zone = region.instances(CLUSTER)[writer]["AvailabilityZone"]
    moments = [moment for moment, name in outages(region) if name == zone]
    if moments and not is_back(region, zone, moments[-1]):
        raise Mistake(
            "nobody-there",
            f"The writer is {writer}, in {zone}, which is down.",
            "A writer in an AZ that's up.",
            f'Bring it back with `lab.fault("az", "{zone}", "undo")`, wait with `settle()`, and start over with '
            '`zone = keep_only("toll-1")`.',
        )


def _outage(region: RegionView, gate: Gate) -> tuple[datetime, str]:
    """The AZ that failed while a gate was open; also where nobody could pay any more afterwards."""
    found = [item for item in outages(region) if item[0] >= gate.at[0]]
    if not found:
        raise Mistake(
            "no-outage",
            f"No AZ has failed since the first car paid at the gate `{gate.name}`.",
            "An AZ that fails while cars are paying.",
            "Put `lab.fault` inside the function that `watch` calls.",
        )
    return found[0]


def _nobody(region: RegionView, gate: Gate, moment: datetime, zone: str) -> Mistake:
    """Why the gate stayed with its only instance."""
    writer = region.instances(CLUSTER).get(gate.instances[0])
    if writer and writer["AvailabilityZone"] != zone:
        return Mistake(
            "writer-elsewhere",
            f"{zone} failed, but {gate.instances[0]} took the payments, in {writer['AvailabilityZone']}.",
            "The AZ of the only instance fails.",
            f'Is it left from an earlier try? If {zone} is still down, run `lab.fault("az", "{zone}", "undo")`. Then '
            'start over with `zone = keep_only("toll-1")`.',
        )
    made = [
        item
        for name, item in region.instances(CLUSTER).items()
        if name != LONE and item["AvailabilityZone"] == zone
    ]
    if made:
        return Mistake(
            "same-az",
            f"`{made[0]['DBInstanceIdentifier']}` is in {zone}, the AZ that was down.",
            "An instance in an AZ that's up.",
        )
    if is_back(region, zone, moment, gate.at[-1]):
        return Mistake(
            "waited-for-the-az",
            f"{gate.instances[0]} took all the payments: they only resumed when {zone} was back.",
            "A new instance in another AZ, while this one is down.",
        )
    return Mistake(
        "nobody-acted",
        f"{zone} failed, and nobody has been able to pay since.",
        "A new instance in another AZ.",
        "Aurora won't create one there on its own: `add` one in `rescue`.",
    )

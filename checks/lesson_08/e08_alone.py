import re
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster, require_writer
from .common import CLUSTER, GatePayments, fetch_gate_payments

AZ_OUT_EVENT = re.compile(r"AZ (\S+) is out")
ONLY_INSTANCE = "toll-1"

_RESTORE_AZ = 'lab.fault("az", zone, "undo")\nsettle()\n'
_RESET_TO_ONE_INSTANCE = """
for name in ("us-west-2a", "us-west-2b", "us-west-2c"):
    lab.fault("az", name, "undo")
zone = keep_only("toll-1")
ask("delete from payment where gate = 'alone'")
"""


def _watch_outage_code(rescue_body: str) -> str:
    return f"""
def rescue():
    lab.fault("az", zone)
    {rescue_body}

alone = watch("alone", plain, rescue)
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
            _watch_outage_code('time.sleep(1)\n    lab.fault("az", zone, "undo")'),
            "On AWS, you can't bring an AZ back, and nobody knows how long it will be down. Add an instance in another "
            "AZ.",
            _RESET_TO_ONE_INSTANCE,
        ),
        "same-az": Wrong(
            _watch_outage_code('add("toll-4", zone)') + _RESTORE_AZ,
            "An instance created there has to wait until its AZ is back, and the bridge waits with it. Delete toll-4, "
            "and add it in another AZ.",
            _RESET_TO_ONE_INSTANCE,
        ),
        "still-out": Wrong(
            _watch_outage_code('add("toll-4", "us-west-2c")'),
            "The bridge is open, but `toll-1` can't run while its AZ is down, so you still have only one instance. "
            "Bring the AZ back.",
            _RESET_TO_ONE_INSTANCE,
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
def check_manual_recovery(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that an instance that the learner added in another AZ took over during the AZ outage."""
    _require_writer_az_up(region)
    gate = fetch_gate_payments(region, "alone")
    failed_at, zone = _first_outage(region, gate)
    if len(gate.instances) < 2:
        raise _no_takeover_mistake(region, gate, failed_at, zone)
    if not _was_az_restored(region, zone, failed_at):
        raise Mistake("still-out", f"{zone} is still down.", "It's back up.")
    return Passed(
        f"{zone} failed, and took {gate.instances[0]} down with it. It took {gate.longest_gap:.1f} s before "
        f"anybody could pay again, on {gate.instances[-1]}, the instance that you added."
    )


def _az_outages(region: RegionView) -> list[tuple[datetime, str]]:
    """Return (start time, AZ) for each AZ outage, oldest first."""
    return [
        (event["Date"], match[1])
        for event in region.events(CLUSTER)
        if (match := AZ_OUT_EVENT.match(event["Message"]))
    ]


def _was_az_restored(region: RegionView, zone: str, since: datetime, until: datetime | None = None) -> bool:
    """Return whether the AZ came back after `since`, and no later than `until` if given."""
    return any(
        event["Message"] == f"AZ {zone} is back." and since < event["Date"] <= (until or event["Date"])
        for event in region.events(CLUSTER)
    )


def _require_writer_az_up(region: RegionView) -> None:
    """Raise Mistake if the writer's AZ is down.

    If the writer is still in that AZ, no other instance has taken over, and the check's queries would get no answer.
    """
    writer = require_writer(require_cluster(region, CLUSTER))
    zone = region.instances(CLUSTER)[writer]["AvailabilityZone"]
    outage_times = [failed_at for failed_at, name in _az_outages(region) if name == zone]
    if outage_times and not _was_az_restored(region, zone, outage_times[-1]):
        raise Mistake(
            "nobody-there",
            f"The writer is {writer}, in {zone}, which is down.",
            "A writer in an AZ that's up.",
            f'Bring the AZ back with `lab.fault("az", "{zone}", "undo")`, wait with `settle()`, and start over with '
            '`zone = keep_only("toll-1")`.',
        )


def _first_outage(region: RegionView, gate: GatePayments) -> tuple[datetime, str]:
    """Return (start time, AZ) of the first outage since the gate's first payment, even if no payment followed it."""
    outages = [outage for outage in _az_outages(region) if outage[0] >= gate.times[0]]
    if not outages:
        raise Mistake(
            "no-outage",
            f"No AZ has failed since the first car paid at the gate `{gate.name}`.",
            "An AZ that fails while cars are paying.",
            "Put `lab.fault` inside the function that `watch` calls.",
        )
    return outages[0]


def _no_takeover_mistake(region: RegionView, gate: GatePayments, failed_at: datetime, zone: str) -> Mistake:
    """Return the Mistake that explains why a single instance took all of the gate's payments."""
    writer = region.instances(CLUSTER).get(gate.instances[0])
    if writer and writer["AvailabilityZone"] != zone:
        return Mistake(
            "writer-elsewhere",
            f"{zone} failed, but {gate.instances[0]} took the payments, in {writer['AvailabilityZone']}.",
            "The AZ of the only instance fails.",
            f'Is that instance left over from an earlier try? If {zone} is still down, run `lab.fault("az", '
            f'"{zone}", "undo")`. Then '
            'start over with `zone = keep_only("toll-1")`.',
        )
    added_in_zone = [
        instance
        for name, instance in region.instances(CLUSTER).items()
        if name != ONLY_INSTANCE and instance["AvailabilityZone"] == zone
    ]
    if added_in_zone:
        return Mistake(
            "same-az",
            f"`{added_in_zone[0]['DBInstanceIdentifier']}` is in {zone}, the AZ that was down.",
            "An instance in an AZ that's up.",
        )
    if _was_az_restored(region, zone, failed_at, gate.times[-1]):
        return Mistake(
            "waited-for-the-az",
            f"{gate.instances[0]} took all the payments: they only resumed when {zone} was back.",
            "A new instance in another AZ, added during the outage.",
        )
    return Mistake(
        "nobody-acted",
        f"{zone} failed, and nobody has been able to pay since.",
        "A new instance in another AZ.",
        "Aurora won't create one there on its own: `add` one in `rescue`.",
    )

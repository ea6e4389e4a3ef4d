from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.usage import MIN_BILLED_HOURS

from ..common import MINUTES_UNIT, read_number, require_cluster, require_writer
from .common import CLUSTER, CORRECT, classify_amount, is_close

INSTANCE_CLASS = "db.r6g.xlarge"

_ADD_INSTANCE = 'add("parcels-3", size="db.r6g.xlarge")\n'
_REMOVE_INSTANCE = 'remove("parcels-3")\n'


@exercise(
    "09.1",
    "Add it, and remove it",
    hints=[
        "Two calls, and one look at the bill. The instance has to be gone before you look.",
        '`hours("db.r6g.xlarge")` returns hours, and an hour has 60 minutes.',
        'Nearly all of it:\nadd("parcels-3", size="db.r6g.xlarge")\nremove(...)\nminutes = 60 * hours(...)',
    ],
    wrong={
        "never-there": Wrong(
            "minutes = 10\n",
            "That's what the rule says. Now see it happen: add an instance of this class, remove it, and read "
            "the bill.",
        ),
        "still-there": Wrong(
            _ADD_INSTANCE + 'minutes = 60 * hours("db.r6g.xlarge")\n',
            "Every minute is billed until the instance is gone, and only then is the total known. `remove` "
            "deletes it, and waits.",
            _REMOVE_INSTANCE,
        ),
        "its-life": Wrong(
            _ADD_INSTANCE + _REMOVE_INSTANCE + "minutes = 2\n",
            (
                "The bill has more minutes than that. Is your number how long the instance existed, or the time of "
                'another class? Read the line for this class: `60 * hours("db.r6g.xlarge")`.'
            ),
        ),
        "in-hours": Wrong(
            _ADD_INSTANCE + _REMOVE_INSTANCE + 'minutes = hours("db.r6g.xlarge")\n',
            "The bill counts hours, and the question asks for minutes. Multiply by 60.",
        ),
    },
    variables=("minutes",),
    prediction=Prediction(
        "abc",
        "b",
        "Billing is by the second, with a ten-minute minimum after each create, start, or change of class [8.34].",
        tempting='**a**. "Billed by the second" is what people remember.',
        ask="What do your tests create and delete, and how often?",
    ),
)
def check_minimum_billing(region: RegionView, evidence: Evidence) -> Passed:
    """Check that an xlarge instance was created and deleted, and that `minutes` is its billed time."""
    require_writer(require_cluster(region, CLUSTER))
    metered = region.metered_usage(CLUSTER)
    spans = [
        span
        for instance in (metered.usage.instances if metered else ())
        for span in instance.spans
        if span.size == INSTANCE_CLASS
    ]
    if not spans:
        raise Mistake(
            "never-there" if evidence.get("minutes") == 60 * MIN_BILLED_HOURS else "not-begun",
            f"The cluster has never had an instance of class {INSTANCE_CLASS}.",
            f"An instance of class {INSTANCE_CLASS} that was created and then deleted.",
            f'Add one, and name its class: `add("parcels-3", size="{INSTANCE_CLASS}")`. Then remove it, and '
            "read the bill.",
        )
    if any(span.end is None for span in spans):
        raise Mistake("still-there", f"An instance of class {INSTANCE_CLASS} still exists.", "It's deleted.")
    assert metered is not None
    minutes = read_number(evidence, "minutes", MINUTES_UNIT)
    billed_minutes = float(60 * sum(span.billed_hours(metered.start, metered.end) for span in spans))
    lifetime_minutes = float(60 * sum((span.end or metered.end) - span.start for span in spans))
    restart_note = (
        "" if len(spans) == 1 else f" It was started {len(spans)} times; each counts for at least 10."
    )
    outcome = classify_amount(minutes, billed_minutes, {"in-hours": billed_minutes / 60})
    if outcome != CORRECT and not is_close(minutes, billed_minutes, 0.02):
        seen, expected = f"`minutes` is {minutes:.4g}.{restart_note}", "All minutes billed for this class."
        if outcome == "in-hours":
            raise Mistake(outcome, seen, expected)
        if 0 < minutes < float(60 * MIN_BILLED_HOURS):
            raise Mistake("its-life", seen, expected)
        raise Mistake(
            "other-minutes",
            seen,
            expected,
            f'Read the bill now that the instance is gone: `60 * hours("{INSTANCE_CLASS}")`.',
        )
    lifetime_text = f"{lifetime_minutes:.1f}" if lifetime_minutes >= 0.1 else "less than 0.1"
    return Passed(
        f"The instance existed for {lifetime_text} lab minutes, and {billed_minutes:.1f} are billed.{restart_note}"
    )

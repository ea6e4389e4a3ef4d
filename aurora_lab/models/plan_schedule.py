"""Reads when a plan's instances run, and at which capacity: all the time, by a curve, or on some days of the week."""

from dataclasses import dataclass
from fractions import Fraction

from aurora_lab.models.curves import Curve
from aurora_lab.models.plan_table import PlanTable, format_amount, parse_number

MAX_ACUS = 384
"""The maximum capacity of an instance (FACTS 5.2)."""
MIN_RUNNING_ACUS = Fraction(1, 2)
MAX_HOURS = 100_000
MAX_CURVE_POINTS = 20_000
HOURS_PER_DAY = 24
DAYS_PER_WEEK = 7
HOURS_PER_WEEK = HOURS_PER_DAY * DAYS_PER_WEEK


@dataclass(frozen=True, slots=True)
class Schedule:
    hours_per_day: Fraction
    days_per_week: int

    @property
    def share(self) -> Fraction:
        """The scheduled part of an average week."""
        return self.hours_per_day * self.days_per_week / HOURS_PER_WEEK


def read_schedule(table: PlanTable) -> Schedule:
    return Schedule(
        table.read_number("hours_per_day", HOURS_PER_DAY, HOURS_PER_DAY),
        table.read_int("days_per_week", DAYS_PER_WEEK, 1, DAYS_PER_WEEK),
    )


def read_running_hours(table: PlanTable, plan_hours: Fraction) -> Fraction:
    """Return the hours for which a row of provisioned instances runs."""
    schedule = read_schedule(table)
    if schedule.share < 1 and table.has_key("hours"):
        raise table.error(
            "is the total running time, so it can't be combined with hours_per_day or days_per_week: "
            "remove one of them.",
            "hours",
        )
    if not schedule.share:
        raise table.error("must be above 0.", "hours_per_day")
    hours = table.read_number("hours", plan_hours * schedule.share, MAX_HOURS)
    if not 0 < hours <= plan_hours:
        raise table.error(f"must be above 0 and at most the plan's {float(plan_hours):g}.", "hours")
    if hours < plan_hours:
        table.note(
            f"runs for {format_amount(hours)} of the plan's {format_amount(plan_hours)} hours. You have to stop "
            "or delete it for the others yourself."
        )
    return hours


def read_capacity(table: PlanTable, plan_hours: Fraction, min_acus: Fraction | None) -> Curve:
    """Return the ACUs of a row of serverless instances. Outside its schedule, the default is `min_acus`, if given."""
    if table.has_key("acu") == table.has_key("capacity"):
        raise table.error("needs either acu or capacity: one figure, or a list of [hour, ACU].")
    schedule = read_schedule(table)
    if table.has_key("acu"):
        curve = Curve.constant(table.read_number("acu", 0, MAX_ACUS))
    elif table.has_key("hours_per_day"):
        raise table.error(
            "goes with acu. A capacity curve has its own hours: remove one of them.", "hours_per_day"
        )
    else:
        curve = _parse_curve(table)
    if schedule.share < 1:
        return _scheduled_curve(table, curve, schedule, plan_hours, min_acus)
    if table.has_key("idle_acu"):
        table.note("has no effect without a shorter hours_per_day or days_per_week.", "idle_acu")
    return _repeated_curve(table, curve, plan_hours)


def _repeated_curve(table: PlanTable, curve: Curve, plan_hours: Fraction) -> Curve:
    last_hour, last_acus = curve.points[-1]
    repeat_hours = table.read_number("repeat_hours", _natural_period(curve), MAX_HOURS)
    is_repeated = 0 < repeat_hours < plan_hours
    if not table.has_key("repeat_hours"):
        if is_repeated:
            table.note(
                f"has no repeat_hours, so its curve is repeated every {repeat_hours} hours. "
                "Write repeat_hours = 0 if it happens only once."
            )
    elif not last_hour:
        table.note("has no effect, because the capacity is constant.", "repeat_hours")
    if last_hour > (end := repeat_hours if is_repeated else plan_hours):
        table.note(f"has points after hour {format_amount(end)}, which are never reached.", "capacity")
    if not is_repeated:
        if 0 < last_hour < plan_hours:
            table.note(f"stays at {format_amount(last_acus)} ACUs from hour {format_amount(last_hour)} on.")
        return curve
    if plan_hours / repeat_hours * len(curve.points) > MAX_CURVE_POINTS:
        raise table.error("is too short for so many hours: make it longer.", "repeat_hours")
    return curve.repeated(repeat_hours, plan_hours)


def _natural_period(curve: Curve) -> int:
    """Return 24 if the curve describes a day, 168 if it describes a week, and otherwise 0."""
    last_hour = curve.points[-1][0]
    # A last point at exactly 24 or 168 hours marks the period's end, unless it is the curve's only step.
    closes_period = len(curve.points) > 2
    for hours in (HOURS_PER_DAY, HOURS_PER_WEEK):
        if 0 < last_hour < hours or (last_hour == hours and closes_period):
            return hours
    return 0


def _scheduled_curve(
    table: PlanTable, day: Curve, schedule: Schedule, plan_hours: Fraction, min_acus: Fraction | None
) -> Curve:
    """Return average weeks that have the curve `day` in the scheduled hours, and `idle_acu` in the others."""
    if table.read_number("repeat_hours", HOURS_PER_DAY) != HOURS_PER_DAY or day.points[-1][0] > HOURS_PER_DAY:
        raise table.error("has a schedule, so its capacity must describe one day, and repeat every 24 hours.")
    lowest = min(acus for _, acus in day.points)
    default_idle = lowest if len(day.points) > 1 else min(lowest, MIN_RUNNING_ACUS)
    idle = table.read_number("idle_acu", default_idle if min_acus is None else min_acus, MAX_ACUS)
    table.note(
        f"is scheduled for {format_amount(plan_hours * schedule.share)} of the plan's {format_amount(plan_hours)} "
        f"hours. For the rest, the plan asks for idle_acu = {format_amount(idle)}."
    )
    steps = [(hour, acus) for hour, acus in day.points if hour < schedule.hours_per_day]
    steps.append((schedule.hours_per_day, idle))
    week = [
        (HOURS_PER_DAY * number + hour, acus)
        for number in range(schedule.days_per_week)
        for hour, acus in steps
    ]
    # Stretch whole weeks over the plan, so that the bill doesn't depend on the weekday on which it begins.
    week_hours = plan_hours / max(1, round(plan_hours / HOURS_PER_WEEK))
    stretched = Curve.steps((hour * week_hours / HOURS_PER_WEEK, acus) for hour, acus in week)
    return stretched.repeated(week_hours, plan_hours)


def _parse_curve(table: PlanTable) -> Curve:
    value = table.read_raw("capacity")
    if (
        not isinstance(value, list)
        or not value
        or not all(isinstance(point, list) and len(point) == 2 for point in value)
    ):
        raise table.error("must be a list of [hour, ACU], such as [[0, 0.5], [8, 4]].", "capacity")
    name = table.qualified_key("capacity")
    path = (*table.path, "capacity")
    points = [
        (
            parse_number(hour, f"the hour of point {position} in {name}", MAX_HOURS, path),
            parse_number(acu, f"the ACU of point {position} in {name}", MAX_ACUS, path),
        )
        for position, (hour, acu) in enumerate(value, 1)
    ]
    if points[0][0] != 0:
        raise table.error("must begin at hour 0: put [0, ACU] before its other points.", "capacity")
    try:
        return Curve(tuple(points))
    except ValueError as error:
        raise table.error("must have increasing hours: sort its points.", "capacity") from error

"""Reads a plan's serverless instances, and keeps their capacity within the limits that AWS enforces."""

from fractions import Fraction

from aurora_lab.models.curves import Curve
from aurora_lab.models.plan_schedule import MAX_ACUS, MIN_RUNNING_ACUS, read_capacity
from aurora_lab.models.plan_table import PlanTable, format_amount
from aurora_lab.models.price_book import vcpus_of_size
from aurora_lab.models.serverless import TIERS_SCALED_WITH_WRITER
from aurora_lab.models.usage import InstanceSpan

_TIER = "promotion_tier"
MAX_ACUS_OF_OLDER_VERSIONS = 256


class ServerlessRows:
    """The `serverless` rows of a cluster. `curves` has the ACUs of each."""

    def __init__(
        self, cluster: PlanTable, hours: Fraction, pause_blocker: str, *, spares_readers: bool
    ) -> None:
        """`pause_blocker` completes "it can't pause …", or is empty if the instances can (FACTS 5.18).

        With `spares_readers`, it doesn't apply to readers in tiers 2 to 15.
        """
        rows = cluster.read_tables("serverless", "{ count = 1, acu = 2.5 }")
        minimum = _read_limit([cluster, *rows], "min_acu", 0)
        maximum = _read_limit([cluster, *rows], "max_acu", max(minimum or 0, 1))
        self._limits = {"min_acu": minimum, "max_acu": maximum}
        self._maximum = maximum or MAX_ACUS
        self._hours = hours
        self._followers = [row for row in rows if row.read_int(_TIER, 1, 0, 15) in TIERS_SCALED_WITH_WRITER]
        self.curves: dict[PlanTable, Curve] = {}
        writer = [] if cluster.has_key("instances") and cluster.read_raw("instances") else rows[:1]
        blocked = [*writer, *self._followers] if spares_readers else rows
        for row in rows:
            curve = read_capacity(row, hours, minimum).at_least(minimum or 0).at_most(self._maximum)
            if pause_blocker and row in blocked and any(acus < MIN_RUNNING_ACUS for _, acus in curve.points):
                row.note(
                    f"can't pause {pause_blocker}, so it is billed for 0.5 ACUs where the plan asks for less."
                )
                curve = curve.at_least(MIN_RUNNING_ACUS)
            elif any(0 < acus < MIN_RUNNING_ACUS for _, acus in curve.points):
                row.note(
                    "is below 0.5 ACUs, which is right only as an average with pauses. Awake, it has at least 0.5."
                )
            if row.has_key(_TIER):
                row.note(
                    "matters only for readers in the writer's Region: tiers 0 and 1 follow the writer.", _TIER
                )
            self.curves[row] = curve

    def follow_writer(self, provisioned: InstanceSpan | None) -> None:
        """Apply FACTS 5.8 and 5.18. The writer is `provisioned`, or else the first serverless instance."""
        if provisioned:
            name = provisioned.size
            writer = Curve.constant(min(_memory_in_acus(name), self._maximum), 0, provisioned.end)
        else:
            first, *readers = self.curves
            for row in readers:
                awake = self.curves[row].at_most(MIN_RUNNING_ACUS)
                self._raise_to(first, awake, f"the writer can't pause while {row.where} runs [5.18].")
            name = first.where
            writer = self.curves[first]
        for row in self._followers:
            self._raise_to(
                row,
                writer,
                f"in tier 0 or 1 (the default), a reader is at least as large as the writer, up to max_acu [5.8]. "
                f"The writer is taken to be {name}. Write {_TIER} = 2 if this row scales on its own.",
            )

    def note_limits(self, cluster: PlanTable) -> None:
        """Say whether each end of the capacity range is reached. Call this once the curves are final."""
        billed = {acus for curve in self.curves.values() for _, acus in curve.points}
        if max(billed, default=0) > MAX_ACUS_OF_OLDER_VERSIONS:
            cluster.note(
                f"has over {MAX_ACUS_OF_OLDER_VERSIONS} ACUs, which needs a recent engine version [5.2]."
            )
        for key, limit in self._limits.items():
            if limit in billed:
                effect = "so it limits the ACUs" if limit else "so an instance is paused at times"
                cluster.note(f"is reached, {effect} on this bill.", key)
            elif limit is not None:
                cluster.note("limits nothing on this bill: no serverless instance reaches it.", key)

    def _raise_to(self, row: PlanTable, floor: Curve, reason: str) -> None:
        curve = self.curves[row]
        # Without a schedule, `acu` is the whole period's average, so it can't be compared hour by hour.
        raised = (
            floor if row.has_key("acu") and len(curve.points) == 1 else curve.plus(floor.excess_over(curve))
        )
        acu_hours = raised.integral(0, self._hours)
        if acu_hours > curve.integral(0, self._hours):
            self.curves[row] = raised
            row.note(f"is billed for {format_amount(acu_hours / self._hours)} ACUs on average: {reason}")


def _read_limit(tables: list[PlanTable], key: str, lowest: Fraction | int) -> Fraction | None:
    """Return one end of the capacity range. It is the whole cluster's (FACTS 5.1), whichever table states it."""
    limit = None
    for table in tables:
        if table.has_key(key):
            acus = table.read_number(key, 0, MAX_ACUS)
            if acus < lowest or acus % MIN_RUNNING_ACUS:
                raise table.error(f"must be at least {float(lowest):g}, in steps of 0.5.", key)
            if limit not in (None, acus):
                raise table.error(
                    "differs from an earlier one, but a cluster has only one range: keep one.", key
                )
            limit = acus
    return limit


def _memory_in_acus(instance_class: str) -> int:
    """An ACU has 2 GiB. A db.r class has 8 GiB per vCPU, and a db.x class 16 (FACTS 5.27)."""
    if instance_class.startswith("db.t"):
        return 4 if instance_class.endswith("large") else 2
    return vcpus_of_size(instance_class) * (8 if instance_class.startswith("db.x") else 4)

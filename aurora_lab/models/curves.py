"""Quantities over time as step functions, with exact integrals.

A capacity in ACUs, a volume's size in GB or an hourly I/O rate keeps its value until the next step. The area under
the curve is billed (FACTS 5.21, 8.1) as ACU-hours, GB-hours or I/Os. All numbers are fractions, so that a day's bill
is exactly the sum of its hourly bills.
"""

import operator
from bisect import bisect_right
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from decimal import Decimal
from fractions import Fraction
from itertools import pairwise

Number = Fraction | Decimal | int | float


@dataclass(frozen=True, slots=True)
class Curve:
    """A step function of (hour, value) points. It is 0 before the first point, and constant after the last.

    Raise ValueError for negative values, hours that don't increase, and numbers that aren't finite.
    """

    points: tuple[tuple[Fraction, Fraction], ...] = ()

    def __post_init__(self) -> None:
        hours = [hour for hour, _ in self.points]
        if any(later <= earlier for earlier, later in pairwise(hours)):
            raise ValueError("the hours of a curve must increase")
        if any(value < 0 for _, value in self.points):
            raise ValueError("a curve cannot be below 0")

    @classmethod
    def steps(cls, points: Iterable[tuple[Number, Number]]) -> Curve:
        """Build a curve from (hour, value) points in any order. Of several at the same hour, the last wins."""
        values = {to_fraction(hour): to_fraction(value) for hour, value in points}
        return cls(tuple(sorted(values.items())))

    @classmethod
    def constant(cls, value: Number, start: Number = 0, end: Number | None = None) -> Curve:
        """Build a curve that is `value` from `start` to `end`, or forever, and 0 otherwise."""
        if end is None:
            return cls.steps([(start, value)])
        return cls.steps([(start, value), (end, 0)] if to_fraction(start) < to_fraction(end) else [])

    def integral(self, start: Number, end: Number) -> Fraction:
        """Return the area under the curve from hour `start` to hour `end`."""
        first = to_fraction(start)
        last = to_fraction(end)
        total = Fraction(0)
        for index, (hour, value) in enumerate(self.points):
            until = self.points[index + 1][0] if index + 1 < len(self.points) else last
            total += value * max(Fraction(0), min(until, last) - max(hour, first))
        return total

    def at(self, hour: Number) -> Fraction:
        index = bisect_right(self.points, to_fraction(hour), key=lambda point: point[0])
        return self.points[index - 1][1] if index else Fraction(0)

    def at_least(self, minimum: Number) -> Curve:
        """Return the curve, raised to `minimum` from its first point on."""
        return Curve(tuple((hour, max(value, to_fraction(minimum))) for hour, value in self.points))

    def at_most(self, maximum: Fraction | int) -> Curve:
        return Curve.steps((hour, min(value, maximum)) for hour, value in self.points)

    def scaled_by(self, factor: Number) -> Curve:
        return Curve(tuple((hour, value * to_fraction(factor)) for hour, value in self.points))

    def repeated(self, period_hours: Number, until_hour: Number) -> Curve:
        """Return the first `period_hours` of the curve, repeated until `until_hour`."""
        length = to_fraction(period_hours)
        last = to_fraction(until_hour)
        begin = Fraction(0)
        if length <= 0:
            raise ValueError("a curve cannot be repeated every 0 hours")
        points: dict[Fraction, Fraction] = {}
        while begin < last:
            points[begin] = self.at(0)
            points |= {begin + hour: value for hour, value in self.points if 0 <= hour < length}
            begin += length
        return Curve(tuple(sorted(points.items())))

    def plus(self, other: Curve) -> Curve:
        return self._combine_with(other, operator.add)

    def excess_over(self, other: Curve) -> Curve:
        """Return the difference from `other` where this curve is above it, and 0 elsewhere."""
        return self._combine_with(other, lambda left, right: max(left - right, Fraction(0)))

    def _combine_with(self, other: Curve, combine: Callable[[Fraction, Fraction], Fraction]) -> Curve:
        hours = sorted({hour for hour, _ in self.points + other.points})
        return Curve(tuple((hour, combine(self.at(hour), other.at(hour))) for hour in hours))


ZERO_CURVE = Curve()


def to_fraction(number: Number) -> Fraction:
    """Convert a number losslessly. Raise ValueError if it isn't finite."""
    try:
        return Fraction(number)
    except OverflowError as error:
        raise ValueError("a number must be finite") from error

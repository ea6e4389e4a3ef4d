"""An instance's hours over consecutive periods, around the 10-minute minimum, which random spans rarely meet."""

from fractions import Fraction
from itertools import combinations_with_replacement, pairwise

from aurora_lab.models.usage import InstanceSpan

MINUTES = (0, 4, 5, 10, 14, 15, 30)


def test_each_minute_and_the_minimum_are_billed_in_exactly_one_period():
    for start, end in combinations_with_replacement(MINUTES, 2):
        span = InstanceSpan(Fraction(start, 60), Fraction(end, 60), "db.r6g.large")
        for cuts in combinations_with_replacement(MINUTES, 2):
            periods = pairwise(Fraction(minute, 60) for minute in (-1, *cuts, 60))
            assert 60 * sum(span.billed_hours(*period) for period in periods) == max(10, end - start), cuts

"""Tests how `Attempts` summarizes a client's writes during an incident."""

import pytest

from aurora_lab.course.scenarios.attempts import Attempts


@pytest.mark.extended
def test_attempts_report_longest_downtime_and_error_counts() -> None:
    attempts = Attempts([(-0.1, ""), (0.2, "gone"), (0.4, "gone"), (1.9, ""), (2.0, "")])
    assert attempts.gap == 2.0
    assert str(attempts) == "   2 × gone"
    assert Attempts([(0.0, ""), (0.5, "gone"), (3.0, "gone")]).gap == 3.0, (
        "downtime that hasn't ended counts too"
    )
    assert Attempts([(0.0, "gone"), (3.0, "gone")]).gap == 3.0, (
        "a client that never succeeded was down throughout"
    )
    assert (Attempts().gap, str(Attempts())) == (0, "no errors")

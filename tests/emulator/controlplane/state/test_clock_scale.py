"""Tests the lab clock's scale."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.emulator.controlplane.state.clock import LabClock


@given(st.floats(0.1, 1000), st.floats(0, 1e6))
def test_to_real_seconds_divides_by_scale(scale: float, lab_seconds: float) -> None:
    assert LabClock(scale).to_real_seconds(lab_seconds) == pytest.approx(lab_seconds / scale)


@pytest.mark.parametrize("scale", [0, -1, 0.05, 1001, float("nan"), float("inf")])
def test_out_of_range_scale_is_rejected_and_old_scale_kept(scale: float) -> None:
    clock = LabClock(10)
    with pytest.raises(ValueError, match="scale"):
        clock.scale = scale
    assert clock.scale == 10

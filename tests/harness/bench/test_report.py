"""Tests the noise of a benchmark's result, and its row in the table."""

import pytest

from aurora_lab.harness.bench.report import ResultRow, compare_rates, format_row, ratio_noise

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(
    ("row", "cells"),
    [
        (ResultRow("a", 99.94, "ms"), ["99.9 ms", "", "", ""]),
        (ResultRow("a", 1234.5678, "tps", 100.4, "b"), ["1,235 tps", "100 tps (b)", "12.30", ""]),
        (ResultRow("a", 1, floor=2), ["1", "2  ()", "0.50", ""]),
        (ResultRow("a", 2, "s", 1, "b", at_most=2), ["2 s", "1 s (b)", "2.00", "at most 2: met"]),
        (ResultRow("a", 3, "s", 1, "b", at_most=2.5), ["3 s", "1 s (b)", "3.00", "at most 2.5: NOT MET"]),
        (
            ResultRow("a", 3, "s", 4, "b", at_least=1, noise=0.25),
            ["3 s", "4 s (b)", "0.75", "at least 1: within the noise (±0.25)"],
        ),
        (
            ResultRow("a", 1, "s", 1, "b", at_least=0.8, at_most=1.2),
            ["1 s", "1 s (b)", "1.00", "at least 0.8, at most 1.2: met"],
        ),
    ],
)
def test_row_shows_result_baseline_ratio_and_verdict(row, cells):
    assert [cell.strip() for cell in format_row(row).split("|")] == ["", "a", *cells, ""]


def test_noise_is_twice_the_standard_error_of_the_ratios():
    assert ratio_noise([70, 200], [100, 200]) == pytest.approx(0.3)
    with pytest.raises(ValueError, match="shorter"):
        ratio_noise([1, 2, 3], [1, 2])


def test_noise_of_a_measured_target_adds_to_that_of_the_rates():
    row = compare_rates("a", [70, 200], [100, 200], "b", 0.9, target_noise=0.4)
    assert row == ResultRow("a", 135, "tps", 150, "b", at_least=0.9, noise=pytest.approx(0.5))

"""Tests the plot of a cluster's readers and their load."""

import math

import pytest

from aurora_lab.course.scenarios.readers_plot import ReaderSample, plot_readers


@pytest.mark.parametrize(
    ("plot", "samples", "target"),
    [
        (
            "readers_scale_out",
            [
                (0, 1, 1, 9, []),
                (1, 1, 1, 9, ["High"]),
                (2, 1, 1, 9, ["High"]),
                (3.2, 3, 1, 3, []),
                (5, 3, 1, 3, []),
            ],
            4,
        ),
        (
            "readers_scale_in",
            [(0, 2, 0, 0.5, ["Low"]), (2, 1, 0, 0.5, []), (4, 1, 0, 0.5, ["Low"]), (5, 1, 0, 0.5, [])],
            None,
        ),
        ("readers_none", [(0, 0, 0, math.nan, []), (0.6, 0, 0, math.nan, [])], 4),
    ],
)
def test_plot_shows_readers_their_load_and_the_alarms(assert_plot, plot, samples, target):
    plot_readers([ReaderSample(*sample) for sample in samples], target)
    assert_plot(plot)

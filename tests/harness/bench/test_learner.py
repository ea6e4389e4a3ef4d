"""Tests the benchmarks of what a learner waits for in JupyterLab."""

import pytest

from aurora_lab.harness.bench import learner


@pytest.mark.slow
def test_real_notebook_fails_the_wrong_answer_and_passes_its_correction(live_bench):
    rows = list(learner.measure_check_and_correction(live_bench))
    assert [(row.floor_is, row.ratio > 0) for row in rows] == [
        *[("the first answer and its check", True)] * 2,
        ("an empty cell", True),
    ]

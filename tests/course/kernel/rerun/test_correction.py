"""Tests which edits of an answer leave its experiment as it is."""

from __future__ import annotations

import pytest

from aurora_lab.course.kernel.rerun.correction import plan_correction

CLONE = """\
fresh, changed = ..., ...
rds.restore_db_cluster_to_point_in_time(RestoreType="copy-on-write")
fresh = clone.wait_for_metric("VolumeBytesUsed")
clone.query("update catalogue set text = upper(text)")
changed = library.wait_for_metric("VolumeBytesUsed")
print(fresh, changed)
"""
PRICES = """\
headless = GB * 0.10
full = headless + 730 * 0.26
oregon.add_instance(size=size)
"""


@pytest.mark.parametrize(
    ("old", "edit", "kept", "stale_names"),
    [
        (CLONE, ("library.wait", "clone.wait"), {0, 1, 2, 3}, {"changed"}),
        (PRICES, ("0.10", "0.10 + 120"), {2}, {"headless", "full"}),
        ("cause = 'CPU'\npizza.query('analyze')", ("CPU", "relation"), {1}, {"cause"}),
    ],
)
def test_corrected_number_or_reading_keeps_the_experiment(old, edit, kept, stale_names):
    correction = plan_correction(old, old.replace(*edit), [], {})
    assert (correction.kept, correction.stale_names) == (kept, stale_names)


@pytest.mark.parametrize(
    ("old", "edit"),
    [
        pytest.param(CLONE, ("print", "# a comment\nprint"), id="same-code"),
        pytest.param(CLONE, ("copy-on-write", "full-copy"), id="other-experiment"),
        pytest.param(CLONE, ("fresh = clone", "fresh = library"), id="reading-inside-the-experiment"),
        pytest.param(CLONE, ("changed = library", "other = library"), id="variable-no-longer-set"),
        pytest.param(CLONE, ("changed = library", "changed = changed or library"), id="uses-its-old-value"),
        pytest.param("size = 'a'\n" + PRICES, ("'a'", "'b'"), id="value-that-the-experiment-uses"),
        pytest.param("workers = 2\nload.run()", ("2", "3"), id="value-that-an-earlier-cell-uses"),
        pytest.param("load.run()\ntook = time.time() - 1", ("1", "2"), id="clock"),
        pytest.param("rows = load.run()\nlast = rows.pop() + 1", ("1", "2"), id="changes-an-object"),
        pytest.param("n = load.run()\nn += 1", ("1", "2"), id="augmented-assignment"),
        pytest.param(
            "shop.fail_over()\nshop.wait_until_available()", ("shop.wait_until_available()", ""), id="wait"
        ),
        pytest.param(PRICES, ("0.10", "("), id="syntax-error"),
    ],
)
def test_any_other_edit_repeats_the_cell(old, edit):
    assert plan_correction(old, old.replace(*edit), ["def run(): return workers"], {}) is None

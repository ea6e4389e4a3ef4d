"""Tests the colors of the load plot."""

from __future__ import annotations

from aurora_lab.course.scenarios.load_plot import STYLES_BY_WAIT_EVENT, choose_styles


def test_wait_event_has_the_same_style_alone_and_among_others() -> None:
    labels = ["Lock: extend", "IO: DataFileExtend", "Client: ClientRead", *STYLES_BY_WAIT_EVENT]
    styles = dict(zip(labels, choose_styles(labels), strict=True))
    assert [[styles[label]] for label in STYLES_BY_WAIT_EVENT] == [
        choose_styles([label]) for label in STYLES_BY_WAIT_EVENT
    ]
    colors, hatches = zip(*styles.values(), strict=True)
    assert len(set(colors)) == len(set(hatches)) == len(labels)

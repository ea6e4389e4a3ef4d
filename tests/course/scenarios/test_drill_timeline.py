import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios.drill_timeline import Write, plot_timeline
from aurora_lab.course.views import plot_style
from aurora_lab.testing.drill.incidents import INCIDENTS
from support.fakes.script import patch_everywhere

WRITES = [Write(1.0, "a", "1"), Write(1.1, "a", "2"), Write(3.6, "b", "2"), Write(3.7, "b", "3")]


@pytest.mark.parametrize(
    ("writes", "labels", "instances"),
    [
        (WRITES, ["no writes for 2.5 s", "number 2", "number 2"], "ab"),
        (WRITES[:2], ["no more writes", "number 2"], "a"),
        ([Write(1 + step / 10, "a", None) for step in range(28)], [], "a"),
    ],
)
def test_plot_names_the_fault_the_gap_and_the_instances(writes, labels, instances, monkeypatch):
    patch_everywhere(monkeypatch, plot_style, show=lambda _figure: None)
    plot_timeline(writes, {1.05: INCIDENTS[0]}, 3.8)
    axes = pyplot.gca()
    pyplot.close()
    assert [text.get_text() for text in axes.texts] == ["failover ", *labels]
    legend = [*(f"stored by {name}" for name in instances), "the writer failed over"]
    assert axes.get_legend_handles_labels()[1] == legend

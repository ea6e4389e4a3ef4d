"""Combines the general cluster methods and every lesson's scenario into the class that `lab.cluster()` returns."""

from __future__ import annotations

from aurora_lab.course.scenarios.capacity import ScalingCluster
from aurora_lab.course.scenarios.drill import DrilledCluster
from aurora_lab.course.scenarios.lesson_14 import ConnectedCluster
from aurora_lab.course.scenarios.lesson_15 import UpgradedCluster
from aurora_lab.course.scenarios.lesson_16 import OnCallCluster
from aurora_lab.course.scenarios.lesson_17 import ReadCluster
from aurora_lab.course.scenarios.lesson_18 import SchoolCluster
from aurora_lab.course.scenarios.trials import TriedCluster


class ExperimentCluster(
    ConnectedCluster,
    DrilledCluster,
    TriedCluster,
    UpgradedCluster,
    ScalingCluster,
    OnCallCluster,
    ReadCluster,
    SchoolCluster,
):
    """A DB cluster to inspect and experiment with. `help(lab.cluster("shop"))` lists its methods."""

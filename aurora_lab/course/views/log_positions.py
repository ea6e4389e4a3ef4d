"""Hides the map's log positions (VCL, VDL and SCL) until a learner reaches the lesson that explains them."""

from __future__ import annotations

from aurora_lab.common.home import Home
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.views.text_map import LiveState

STORAGE_LESSON = "04"


def knows_log_positions(home: Home, notebook_name: str = "") -> bool:
    """Return whether the notebook is the storage lesson, or the learner has worked on that lesson."""
    return (
        notebook_name.startswith(STORAGE_LESSON)
        or LessonRecord(home, STORAGE_LESSON).has_activity()
        or any(name.startswith(f"{STORAGE_LESSON}.") for name in ProgressLog(home).solved_exercises())
    )


def without_log_positions(state: LiveState) -> LiveState:
    """Return the state with its log positions unknown, which the map leaves out."""
    return {**state, "clusters": [_cluster_without_positions(cluster) for cluster in state["clusters"]]}


def _cluster_without_positions(cluster: LiveState) -> LiveState:
    if not (volume := cluster.get("volume")):
        return cluster
    nodes = [{**node, "scl": None} for node in volume["nodes"]]
    return {**cluster, "volume": {**volume, "vcl": None, "vdl": None, "nodes": nodes}}

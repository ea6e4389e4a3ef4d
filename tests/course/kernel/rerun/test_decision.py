import pytest

from aurora_lab.common.changes import Change, Preview, Verb
from aurora_lab.course.kernel.rerun.decision import Action, Rerun, decide, is_sent_by_editor

CREATED = (Change(Verb.CREATED, "cluster", "shop"),)
WRITTEN = (Change(Verb.WRITTEN, "cluster", "shop"),)
CHANGED = Preview(changes=CREATED)
LOSSES = Preview(changes=WRITTEN, losses=WRITTEN)
OBSTACLE = Preview(changes=CREATED, obstacles=(Change(Verb.NAME_TAKEN, "cluster", "shop"),))
NO_COPY = Preview(has_copy=False)
CLEANED_UP = Preview(has_databases=False, changes=CREATED)
GONE = Preview(has_copy=False, has_databases=False)
IDLE = {"had_effects": False, "undone_had_effects": False}
LATER = {"has_later_work": True}
GIVEN = {"is_answer": False}

TABLE = {
    "ordinary correction": ({}, CHANGED, Action.ROLL_BACK),
    "only variables or connections changed": ({}, Preview(), Action.ROLL_BACK),
    "a reading answer before later work": ({"had_effects": False, **LATER}, CHANGED, Action.ASK),
    "a reading given cell": ({"had_effects": False, **GIVEN, **LATER}, CHANGED, Action.RUN_IN_PLACE),
    "a changing given cell": (GIVEN, CHANGED, Action.ROLL_BACK),
    "nothing happened": (IDLE, Preview(), Action.UNDO_VARIABLES),
    "only background writes": (IDLE, Preview(changes=WRITTEN), Action.UNDO_VARIABLES),
    "an effect showed after the cell's end": (IDLE, CHANGED, Action.ROLL_BACK),
    "only somebody else changed something": (IDLE, Preview(changes=CREATED, losses=CREATED), Action.UNDO_VARIABLES),
    "later work": (LATER, CHANGED, Action.ASK),
    "later work, confirmed": ({"is_confirmed": True, **LATER}, CHANGED, Action.ROLL_BACK),
    "losses": ({}, LOSSES, Action.ASK),
    "losses, confirmed": ({"is_confirmed": True}, LOSSES, Action.ROLL_BACK),
    "obstacle": ({}, OBSTACLE, Action.ASK),
    "obstacle, confirmed": ({"is_confirmed": True}, OBSTACLE, Action.RUN_WITHOUT_UNDO),
    "no copy": ({}, NO_COPY, Action.RUN_WITHOUT_UNDO),
    "no copy, later work": (LATER, NO_COPY, Action.ASK),
    "Run All": ({"is_run_all": True, **LATER}, CHANGED, Action.ROLL_BACK),
    "Run All, a reading cell": ({"is_run_all": True, "had_effects": False, **GIVEN}, CHANGED, Action.ROLL_BACK),
    "Run All, losses": ({"is_run_all": True}, LOSSES, Action.ASK),
    "Run All, no copy": ({"is_run_all": True, **LATER}, NO_COPY, Action.ASK),
    "first cell, later work": ({"is_first_cell": True, **GIVEN, **LATER}, CHANGED, Action.SKIP),
    "after the cleanup": (LATER, CLEANED_UP, Action.ROLL_BACK),
    "after the cleanup, no copy": (LATER, GONE, Action.ASK),
    "Run All after the cleanup, no copy": ({"is_run_all": True, **LATER}, GONE, Action.RUN_WITHOUT_UNDO),
    "the cleanup again, no copy": ({}, GONE, Action.RUN_WITHOUT_UNDO),
    "first cell after the cleanup, no copy": ({"is_first_cell": True, **GIVEN, **LATER}, GONE, Action.RUN_WITHOUT_UNDO),
    "first cell after the cleanup, losses": ({"is_first_cell": True}, CLEANED_UP._replace(losses=CREATED), Action.ASK),
}  # fmt: skip


@pytest.mark.parametrize(("fields", "preview", "action"), TABLE.values(), ids=TABLE)
def test_decision(fields, preview, action):
    assert decide(Rerun(**fields), preview) is action


@pytest.mark.parametrize(
    ("since_request", "since_start", "since_end", "expected"),
    [(0.01, 8, 0, True), (8.1, 8.1, 0.1, True), (0.6, 8, 0, False), (20, 20, 12, False), (60, 0.1, 0, False)],
    ids=["JupyterLab", "VS Code", "a person who doesn't wait", "a person who reads", "a delayed request"],
)
def test_run_all_is_told_from_a_person(since_request, since_start, since_end, expected):
    assert is_sent_by_editor(since_request, since_start, since_end) is expected

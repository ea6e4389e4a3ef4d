"""Decides what happens before a cell runs again. The functions are pure, and `test_decision.py` has their table."""

from dataclasses import dataclass
from enum import Enum, auto

from aurora_lab.common.changes import Preview, Verb

BATCH_SECONDS = 0.25
"""JupyterLab's Run All sends all its requests at once."""
FOLLOW_UP_SECONDS = 1.0
"""VS Code's sends each one as soon as the previous one has finished."""


class Action(Enum):
    RUN_IN_PLACE = auto()
    """Nothing is undone."""
    UNDO_VARIABLES = auto()
    ROLL_BACK = auto()
    ASK = auto()
    """The cell doesn't run, and ends with an error. Running it again confirms."""
    SKIP = auto()
    """Like ASK, but without the error, so that Run All continues."""
    RUN_WITHOUT_UNDO = auto()


@dataclass(frozen=True, slots=True)
class Rerun:
    """A cell that is about to run after it or a later cell has run. `undone_*` describes those earlier runs."""

    is_answer: bool = True
    had_effects: bool = True
    """False if its own last run was seen to change neither the region, nor files, nor connections."""
    undone_had_effects: bool = True
    has_later_work: bool = False
    """Whether the undone runs include an answer that the learner isn't correcting."""
    is_first_cell: bool = False
    is_run_all: bool = False
    is_confirmed: bool = False
    """Whether the learner has confirmed this rollback by running the cell again."""


def may_need_rollback(rerun: Rerun) -> bool:
    """Return False if the cell can run in place, whatever has happened in the region."""
    return rerun.had_effects or rerun.is_answer or rerun.is_run_all


def can_roll_back(preview: Preview) -> bool:
    return preview.has_copy and not preview.obstacles


def decide(rerun: Rerun, preview: Preview) -> Action:
    if not may_need_rollback(rerun):
        return Action.RUN_IN_PLACE
    if not _has_something_to_undo(rerun, preview):
        return Action.UNDO_VARIABLES
    if rerun.is_confirmed or not _needs_consent(rerun, preview):
        return Action.ROLL_BACK if can_roll_back(preview) else Action.RUN_WITHOUT_UNDO
    return Action.SKIP if rerun.is_first_cell and preview.has_databases else Action.ASK


def is_sent_by_editor(since_request: float, since_start: float, since_end: float) -> bool:
    """Return whether Run All has sent a request, rather than a person.

    The arguments are the seconds between the previous cell's request and this one on the editor's clock, and since
    that cell's start and end on the kernel's.
    """
    has_waited_for_previous = (
        abs(since_start - since_request) < FOLLOW_UP_SECONDS and since_end < FOLLOW_UP_SECONDS
    )
    return since_request < BATCH_SECONDS or has_waited_for_previous


def _has_something_to_undo(rerun: Rerun, preview: Preview) -> bool:
    # An effect may show only after its cell has ended, as the failover after a crash does.
    has_late_effects = any(change.verb is not Verb.WRITTEN for change in preview.changes)
    return rerun.undone_had_effects or (has_late_effects and not preview.losses)


def _needs_consent(rerun: Rerun, preview: Preview) -> bool:
    if preview.losses or preview.obstacles:
        return True
    if not preview.has_databases:  # After the lesson's cleanup, there is no later work to lose.
        return not preview.has_copy and rerun.has_later_work and not (rerun.is_first_cell or rerun.is_run_all)
    return rerun.has_later_work and not (rerun.is_run_all and preview.has_copy)

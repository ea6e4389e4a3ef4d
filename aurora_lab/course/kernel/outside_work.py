"""Finds what was done for an exercise outside the notebook. A check sees that work, but a grader doesn't."""

from __future__ import annotations

import re

from aurora_lab.common.changes import UNREADABLE, Change, read_changes
from aurora_lab.common.home import Home
from aurora_lab.course.formats.answer_insertion import BLOCK
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.run_journal import REPLAY_ROLE, read_journal
from aurora_lab.emulator.client.client import RegionError

CODE_LINE = re.compile(r"^\s*(?!#|%%)\S", re.MULTILINE)


def find_outside_work(home: Home, exercise: str) -> list[Change]:
    """Return the changes to the lesson's resources since the previous answer that none of its cells made.

    They are what an undo would lose. course_plugins.js handles blank answers and the console's calls, because only
    the page knows what was clicked.
    """
    lesson = exercise.partition(".")[0]
    runs = read_journal(home, lesson)
    # There is no savepoint from before a replay.
    runs = runs[max((index + 1 for index, run in enumerate(runs) if run.role == REPLAY_ROLE), default=0) :]
    answers = [index for index, run in enumerate(runs) if run.role == "answer"]
    if not answers or (answer := runs[answers[-1]]).exercise != exercise:
        return []
    if not CODE_LINE.search(answer.source) or BLOCK.search(answer.source):
        return []
    # The work may have come before the answer, and a savepoint marks only the start of a run.
    first = answers[-2] if len(answers) > 1 else 0
    savepoints = SavepointClient(home, lesson, lambda _progress: None)
    savepoints.set_workload_tables(runs)

    def find_losses(index: int) -> list[Change]:
        preview = savepoints.preview([run.start for run in runs[index:]])
        return [change for change in preview.losses if change.other_noun != UNREADABLE]

    try:
        losses = find_losses(first)
        record = LessonRecord(home, lesson)
        record.record_outside_work(exercise, losses)
        if not losses or len(answers) == 1:
            return losses
        previous = record.entry(runs[first].exercise)
        if "outside" not in previous:  # There is no telling which of the two exercises the work was for.
            return find_losses(answers[-1])
    except RegionError:
        return []
    return [change for change in losses if change not in read_changes(previous["outside"])]

"""Finds what was done for an exercise outside the notebook. A check sees that work, but a grader doesn't."""

import re

from aurora_lab.common.changes import UNREADABLE, Change, read_changes
from aurora_lab.common.home import Home
from aurora_lab.course.formats.answer_insertion import BLOCK
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.run_journal import REPLAY_ROLE, list_changes_of_added_cells, read_journal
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
    # A run without a period is still going on: the check is in the answer's cell.
    if not answers or runs[answers[-1]].exercise != exercise or not runs[-1].period:
        return []
    earlier = [index for index in answers if runs[index].exercise != exercise]
    own = [index for index in answers if index > max(earlier, default=-1)]
    source = "\n".join(runs[index].source for index in own)
    if not CODE_LINE.search(source) or BLOCK.search(source):
        return []
    # The work may have come before the answer, and a savepoint marks only the start of a run.
    first = max(earlier, default=0)
    savepoints = SavepointClient(home, lesson, lambda _progress: None)
    savepoints.set_workload_tables(runs)

    def find_losses(index: int) -> list[Change]:
        preview = savepoints.preview([run.start for run in runs[index:]])
        by_cells = list_changes_of_added_cells(runs[index:])
        return [item for item in preview.losses if item.other_noun != UNREADABLE and item not in by_cells]

    try:
        losses = find_losses(first)
        record = LessonRecord(home, lesson)
        record.record_outside_work(exercise, losses)
        entries = record.entries()
        previous = entries.get(runs[first].exercise, {}) if earlier else {"outside": []}
        since = previous.get("last_passed") or next(iter(runs[first].period), "")
        others = (entry for name, entry in entries.items() if name != exercise)
        if losses and (
            "outside" not in previous or any(entry.get("last_passed", "") > since for entry in others)
        ):
            return find_losses(own[0])  # There is no telling which exercise the earlier work was for.
    except RegionError:
        return []
    return [change for change in losses if change not in read_changes(previous["outside"])]

"""Says who meets the pass rule of each of the course's paths, by the final grades of a whole report folder."""

from collections.abc import Sequence
from pathlib import Path

from aurora_lab.common.wording import escape_markdown
from aurora_lab.course.learning_paths import PassRule
from aurora_lab.course.places import find_places
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER
from aurora_lab.grader.counting import format_points
from aurora_lab.grader.lesson_info import lesson_titles
from aurora_lab.grader.report import format_table
from aurora_lab.grader.submissions.csv_tables import escape_formula, write_csv
from aurora_lab.grader.submissions.learners import LearnerIndex, LearnerKey
from aurora_lab.grader.submissions.report_folder import READY_FILE
from aurora_lab.grader.submissions.scoring import FinalGrade

HEADER = ("learner", "ready", "missing")


def report_readiness(
    folder: Path, learners: LearnerIndex, grades: Sequence[FinalGrade]
) -> tuple[list[str], list[str]]:
    """Write READY_FILE, and return the lines for grades.md and those for the terminal. Raise OSError."""
    enrolled = [*map(learners.learner_in_row, learners.roster.learner_rows())]
    scope = "on the roster" if enrolled else "who handed something in"
    # A joint assignment also has a grade for each lesson that wasn't handed in.
    graded = {
        (item.learner.key, item.attempt.lesson): item for item in grades if item.attempt_count or item.changes
    }
    graded_lessons = {item.attempt.lesson for item in grades}
    handed_in = {(learners.learner_for(item).key, item.expected_lesson) for item in learners.submissions}

    def describe_shortfall(key: LearnerKey, lesson: str, rule: PassRule) -> str:
        is_shift = lesson == SHIFT_LESSON_NUMBER
        name = "on call" if is_shift else f"lesson {lesson}"
        if not (grade := graded.get((key, lesson))):
            if lesson not in graded_lessons:  # `--lesson` may have left its notebooks out
                return f"{name}: no grade"
            return f"{name}: {'not graded' if handed_in & {(key, lesson), (key, '')} else 'no submission'}"
        if grade.points >= (rule.on_call if is_shift else rule.percent * grade.attempt.of / 100):
            return ""
        return f"{name}: {format_points(grade.points)} of {grade.attempt.of} points"

    lines, notes, table = [], [], []
    for path in find_places().course.paths.values():
        if not (rule := path.pass_rule):
            continue
        lessons = [*path.lessons] or sorted(lesson_titles().keys() - {SHIFT_LESSON_NUMBER})
        needs = f"Each lesson needs {rule.percent}% of its points."
        if rule.on_call:
            lessons.append(SHIFT_LESSON_NUMBER)
            needs += f" The night on call needs {rule.on_call}."
        rows = []
        for learner in enrolled or learners.by_key.values():
            steps = (
                [
                    describe_shortfall(learner.key, choice, rule)
                    for choice in (lesson, path.alternatives.get(lesson))
                    if choice
                ]
                for lesson in lessons
            )
            missing = "; ".join(map(", or ".join, filter(all, steps)))
            rows.append((learner.name, "no" if missing else "yes", missing))
        table += [[*map(escape_formula, (path.id, *row))] for row in rows]
        count = f"{sum(not missing for *_, missing in rows)} of {len(rows)} {scope} are ready."
        lines += format_table(f"Who is ready: {escape_markdown(path.title)}\n\n{count} {needs}", HEADER, rows)
        notes.append(f"{path.title}: {count} See {READY_FILE}.")
    if notes:
        write_csv(folder / READY_FILE, [["path", *HEADER], *table])
    else:
        (folder / READY_FILE).unlink(missing_ok=True)
    return lines, notes

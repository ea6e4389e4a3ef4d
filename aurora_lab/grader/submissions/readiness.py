"""Says who meets the pass rule of each of the course's paths, by the final grades of a whole report folder."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from aurora_lab.common.wording import escape_markdown
from aurora_lab.course.learning_paths import LearningPath, PassRule
from aurora_lab.course.places import find_places
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER
from aurora_lab.grader.counting import format_points
from aurora_lab.grader.lesson_info import lesson_titles
from aurora_lab.grader.report import format_table, name_sort_key
from aurora_lab.grader.submissions.csv_tables import escape_formula, write_csv
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.report_folder import READY_FILE
from aurora_lab.grader.submissions.roster import EMPTY_ROSTER
from aurora_lab.grader.submissions.scoring import FinalGrade

HEADER = ("learner", "ready", "missing")


def report_readiness(
    folder: Path, learners: LearnerIndex, grades: Sequence[FinalGrade]
) -> tuple[list[str], list[str]]:
    """Write READY_FILE, and return the lines for grades.md and those for the terminal. Raise OSError."""
    has_roster = learners.roster is not EMPTY_ROSTER
    people = sorted(
        map(learners.learner_in_row, learners.roster.learner_rows())
        if has_roster
        else learners.by_key.values(),
        key=lambda learner: name_sort_key(learner.name),
    )
    # A joint assignment also has a grade for each lesson that wasn't handed in.
    graded = {
        (item.learner.key, item.attempt.lesson): item for item in grades if item.attempt_count or item.changes
    }
    handed_in = {(learners.learner_for(item).key, item.expected_lesson) for item in learners.submissions}

    def describe_shortfall(learner: Learner, lesson: str, rule: PassRule) -> str:
        is_shift = lesson == SHIFT_LESSON_NUMBER
        name = "on call" if is_shift else f"lesson {lesson}"
        if (grade := graded.get((learner.key, lesson))) is None:
            has_file = handed_in & {(learner.key, lesson), (learner.key, "")}
            return f"{name}: {'not graded' if has_file else 'no submission'}"
        needed = rule.on_call if is_shift else round(rule.percent * grade.attempt.of / 100, 9)
        return (
            ""
            if grade.points >= needed
            else f"{name}: {format_points(grade.points)} of {grade.attempt.of} points"
        )

    def find_missing(learner: Learner, steps: Sequence[Sequence[str]], rule: PassRule) -> Iterator[str]:
        for choices in steps:
            if all(shortfalls := [describe_shortfall(learner, lesson, rule) for lesson in choices]):
                yield ", or ".join(shortfalls)

    lines, notes = [], []
    table = [("path", *HEADER)]
    for path in find_places().course.paths.values():
        if (rule := path.pass_rule) is None:
            continue
        steps = _list_steps(path) + [[SHIFT_LESSON_NUMBER]] * bool(rule.on_call)
        missing = ["; ".join(find_missing(learner, steps, rule)) for learner in people]
        rows = [
            (learner.name, "no" if gaps else "yes", gaps)
            for learner, gaps in zip(people, missing, strict=True)
        ]
        table += [(path.id, *row) for row in rows]
        count = f"{missing.count('')} of {len(people)} ready."
        if not has_roster:
            count += " Without --roster, those who handed nothing in are left out."
        on_call = f", and {rule.on_call} points on call" if rule.on_call else ""
        heading, _, *body = format_table(f"Who is ready: {escape_markdown(path.title)}", HEADER, rows)
        lines += [
            heading,
            "",
            f"{count} Each lesson needs {rule.percent}% of its points{on_call}.",
            "",
            *body,
            "",
        ]
        notes.append(f"{path.title}: {count} See {READY_FILE}.")
    if notes:
        write_csv(folder / READY_FILE, ([*map(escape_formula, row)] for row in table))
    else:
        (folder / READY_FILE).unlink(missing_ok=True)
    return lines, notes


def _list_steps(path: LearningPath) -> list[list[str]]:
    """Return the lessons that satisfy each step of a path."""
    lessons = path.lessons or [lesson for lesson in lesson_titles() if lesson != SHIFT_LESSON_NUMBER]
    return [[*filter(None, (lesson, path.alternatives.get(lesson)))] for lesson in lessons]

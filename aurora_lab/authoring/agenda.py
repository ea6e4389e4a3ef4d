"""Plans a workshop's agenda for a learning path, from the minutes that its lessons state."""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace

from aurora_lab.authoring.outline import read_steps
from aurora_lab.common.wording import escape_markdown
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import read_source
from aurora_lab.course.learning_paths import LearningPath
from aurora_lab.course.places import CoursePaths

DEFAULT_START = 9 * 60
"""In minutes since midnight."""
WELCOME_MINUTES = 10
MIN_CLOSING_MINUTES = 10
BREAK_MINUTES = 10
LUNCH_MINUTES = 45
BREAK_AFTER_MINUTES = 65
LUNCH_AFTER_MINUTES = 3 * 60 + 30
MAX_MINUTES_WITHOUT_LUNCH = 5 * 60
MIN_TALK_MINUTES = 5
SLOT_UNIT_MINUTES = 5
MAX_EXERCISE_SHARE = 0.9
"""If a lesson's exercises take more of its time, the agenda skips those that the lesson can do without."""


@dataclass(frozen=True, slots=True)
class Slot:
    title: str
    """Markdown."""
    minutes: int
    talk_minutes: int = 0
    """The part that is left for slides and discussion."""
    skipped: tuple[str, ...] = ()
    lesson: str = ""


@dataclass(frozen=True, slots=True)
class Agenda:
    slots: tuple[Slot, ...]
    homework: tuple[str, ...]
    """The titles of the path's lessons that don't fit."""
    overrun_minutes: int = 0

    def find_lesson(self, lesson: str, start: int) -> tuple[Slot, int] | None:
        """Return a lesson's slot and when it begins, if the agenda begins at `start`."""
        for slot in self.slots:
            if slot.lesson == lesson:
                return slot, start
            start += slot.minutes
        return None

    def to_markdown(self, start: int = DEFAULT_START, *, with_talk: bool = True) -> str:
        rows = [["start", "what", "minutes", "of which talking"], ["---", "---", "--:", "--:"]]
        for slot in self.slots:
            note = f" (without {' and '.join(slot.skipped)})" if slot.skipped else ""
            rows.append(
                [format_clock(start), slot.title + note, str(slot.minutes), str(slot.talk_minutes or "")]
            )
            start += slot.minutes
        rows.append(
            [
                format_clock(start),
                ". Homework: ".join(filter(None, ["End", ", ".join(self.homework)])),
                "",
                "",
            ]
        )
        return "\n".join(f"| {' | '.join(row if with_talk else row[:2])} |" for row in rows)


def find_workshop(
    paths: CoursePaths, numbers: Sequence[str], path: LearningPath | None
) -> LearningPath | None:
    """Return `path`, or else the learning path with exactly these lessons. Return None if it has no agenda.

    A chosen alternative, such as lesson 19, takes the place of the path's own lesson.
    """
    for candidate in [path] if path else paths.course.paths.values():
        swaps = {usual: other for usual, other in candidate.alternatives.items() if other in numbers}
        lessons = tuple(swaps.get(number, number) for number in candidate.lessons or paths.lesson_numbers())
        if candidate.agenda and (path or set(lessons) == set(numbers)):
            return replace(candidate, lessons=lessons)
    return None


def plan_agenda(paths: CoursePaths, path: LearningPath, unit: int = SLOT_UNIT_MINUTES) -> Agenda:
    """Plan a path that has an agenda. Raise CourseError or SourceError.

    The lessons' minutes are rounded up to multiples of `unit`, unless the agenda would then run over.
    """
    assert path.agenda
    end = path.agenda.minutes
    slots = [Slot("Welcome and sign-in", WELCOME_MINUTES, WELCOME_MINUTES)]
    now = WELCOME_MINUTES
    last_pause = 0
    needs_lunch = end > MAX_MINUTES_WITHOUT_LUNCH
    lessons = [plan_lesson(paths, number, unit) for number in path.lessons]
    while lessons:
        pause = []
        if now >= LUNCH_AFTER_MINUTES and needs_lunch:
            pause = [Slot("Lunch", LUNCH_MINUTES)]
            needs_lunch = False
        elif now - last_pause >= BREAK_AFTER_MINUTES:
            pause = [Slot("Break", BREAK_MINUTES)]
        start = now + sum(slot.minutes for slot in pause)
        if (
            start + lessons[0].minutes + MIN_CLOSING_MINUTES > end
            and lessons[0].lesson in path.agenda.optional
        ):
            break
        if pause:
            last_pause = start
        now = start + lessons[0].minutes
        slots += [*pause, lessons.pop(0)]
    closing = max(end - now, MIN_CLOSING_MINUTES)
    overrun = now + closing - end
    if overrun and unit > 1:
        return plan_agenda(paths, path, 1)
    return Agenda((*slots, Slot("Closing", closing, closing)), tuple(slot.title for slot in lessons), overrun)


def plan_lesson(paths: CoursePaths, number: str, unit: int = SLOT_UNIT_MINUTES) -> Slot:
    source = read_source(paths.source_path(number))
    front = source.front_matter
    steps = read_steps(source, load_lesson(paths.checks_path(number)))
    minutes = {step.exercise.id: step.minutes or 0 for step in steps if not step.is_optional}
    skipped: tuple[str, ...] = ()
    if sum(minutes.values()) > MAX_EXERCISE_SHARE * front.minutes:
        first_sentence = front.when_late.partition(". ")[0]
        skipped = tuple(name for name in re.findall(r"\d\d\.\d+", first_sentence) if name in minutes)
    exercise_minutes = sum(value for name, value in minutes.items() if name not in skipped)
    if not all(minutes.values()):  # The table of minutes is optional.
        exercise_minutes = max(exercise_minutes, front.minutes)
    talk_minutes = {**paths.owner(number).course.talk_minutes, **paths.course.talk_minutes}
    needed = exercise_minutes + talk_minutes.get(number, MIN_TALK_MINUTES)
    total = math.ceil(needed / unit) * unit
    return Slot(
        f"Lesson {number}: {escape_markdown(front.title)}", total, total - exercise_minutes, skipped, number
    )


def format_clock(minutes: int) -> str:
    return f"{minutes // 60 % 24:02}:{minutes % 60:02}"

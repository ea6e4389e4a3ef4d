"""Decides which exercises count toward a mark, and formats the result.

A `count` is the instructor's choice, such as `core`, `all` or `core,05.5`. `counted` is the exercises that it stands
for. If that is empty, the core counts.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from aurora_lab.grader.lesson_info import extra_exercise_ids, max_points_by_exercise

CORE = "core"
ALL = "all"


@dataclass(frozen=True, slots=True)
class CountRule:
    """An assignment's choice of exercises. What `core` stands for is known only once a notebook has been graded."""

    count: str = ""
    counted: Sequence[str] = ()
    """What `count` stood for when it was chosen."""

    def resolve(self, lesson: str, core: Sequence[str]) -> Sequence[str]:
        """Return the exercises that count in a notebook with this `Result.core`."""
        words = (self.count or CORE).split(",")
        if not core or CORE not in words:
            return self.counted
        chosen = ",".join([*core, *(word for word in words if word != CORE)])
        return resolve_count(chosen, lesson)


def parse_count(text: str) -> str:
    """Validate and normalize a `count`. Raise ValueError with the reason."""
    words = []
    for word in re.findall(r"[^\s,;]+", text.lower()) or [text]:
        if word in (CORE, ALL):
            words.append(word)
            continue
        if not (match := re.fullmatch(r"(\d\d?)\.(\d+)", word)):
            raise ValueError(f"“{word}” is not {CORE}, {ALL} or an exercise such as 05.4.")
        lesson = match[1].zfill(2)
        exercise = f"{lesson}.{match[2]}"
        if exercise not in (known := max_points_by_exercise(lesson)):
            choices = f" Lesson {lesson} has {', '.join(known)}." if known else ""
            raise ValueError(f"there is no exercise {exercise}.{choices}")
        words.append(exercise)
    return ",".join(words)


def lessons_in_count(count: str) -> set[str]:
    return set(re.findall(r"(\d\d)\.\d", count))


def resolve_count(count: str, lesson: str) -> list[str]:
    """Return the exercises of a lesson that `count` stands for, in the lesson's order."""
    words = count.split(",")
    return [
        exercise
        for exercise in max_points_by_exercise(lesson)
        if ALL in words or exercise in words or (CORE in words and is_counted(exercise, ()))
    ]


def is_counted(exercise: str, counted: Collection[str]) -> bool:
    return exercise in counted if counted else exercise not in extra_exercise_ids(exercise.partition(".")[0])


def sum_counted(points: Mapping[str, float], counted: Collection[str]) -> float:
    return sum(value for exercise, value in points.items() if is_counted(exercise, counted))


def format_breakdown(
    earned: Mapping[str, float], max_points: Mapping[str, int], counted: Collection[str]
) -> str:
    """Return a mark's suffix, such as ` (optional: 0 of 2)`, or "" if there is nothing to add."""

    def format_part(label: str, exercises: Collection[str]) -> str:
        points = format_points(sum(earned.get(name, 0) for name in exercises))
        return f"{label}: {points} of {sum(max_points[name] for name in exercises)}"

    extras = {name for name in max_points if not is_counted(name, ())}
    if others := {name for name in max_points if not is_counted(name, counted)}:
        return f" ({format_part('optional' if others == extras else 'not counted', others)})"
    if extras:
        return f" ({format_part('core', max_points.keys() - extras)}, {format_part('optional', extras)})"
    return ""


def format_points(value: float) -> str:
    """Format points with up to two decimals and no trailing zeros."""
    return f"{value:.2f}".rstrip("0").rstrip(".")

"""A path through a course, as `[paths.ID]` in its course file describes it. See `course_file.py` for `Annotated`."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Annotated, Protocol

LessonNumber = Annotated[str, r"[0-9]{2}", 'a lesson\'s number in quotes, such as "05"']
Title = Annotated[str, r"\S.*", "one line of text"]


class _Lesson(Protocol):
    """What a path needs of a `CatalogEntry`, whose module imports this one."""

    @property
    def number(self) -> str: ...

    def rank_progress(self, solved: Collection[str]) -> tuple[bool, int]: ...


@dataclass(frozen=True, slots=True)
class Figure:
    """A number that the learner has measured, and that an exercise's check has read from `variable`."""

    exercise: Annotated[str, r"\d\d\.\d+", 'an exercise in quotes, such as "05.1"']
    variable: str
    format: Annotated[str, r"[^{}]*\{:,?\.\d[f%]\}[^{}]*", 'a format such as "{:.1f} s"']
    caption: Title


@dataclass(frozen=True, slots=True)
class PassRule:
    """What somebody needs to be ready."""

    percent: Annotated[int, r"[1-9]\d?|100", "a whole number from 1 to 100"]
    """Of the points, in each of the path's lessons."""
    on_call: Annotated[int, "[0-5]", "a number of a night's incidents, from 0 to 5"] = 0
    """How many incidents of a night on call must be solved. With 0, no night is needed."""


@dataclass(frozen=True, slots=True)
class AgendaSettings:
    minutes: Annotated[int, r"[1-9]\d\d?", "a whole number of minutes, from 10 to 999"]
    optional: Sequence[LessonNumber] = ()
    """From the first of these that doesn't fit, the lessons are homework. For any other, the agenda runs over."""


@dataclass(frozen=True, slots=True)
class LearningPath:
    id: str
    """Stored in the progress file, so it never changes."""
    title: Title
    outcome: str = ""
    """Completes "You learn to"."""
    lessons: Sequence[LessonNumber] = ()
    """In the order to take them. Without any, the path is the whole course, by number."""
    alternatives: Mapping[LessonNumber, LessonNumber] = field(default_factory=dict, hash=False)
    """For a lesson of the path, the one that can be taken instead."""
    agenda: AgendaSettings | None = None
    pass_rule: PassRule | None = None
    continues_with: str = ""
    """The id of the path to offer at this one's end."""
    skills: Sequence[Title] = ()
    """The skills that the path's closing page lists. Each completes the sentence "You can now"."""
    figures: Sequence[Figure] = ()

    @property
    def has_all_lessons(self) -> bool:
        return not self.lessons

    @property
    def has_closing_page(self) -> bool:
        return any((self.lessons, self.continues_with, self.skills, self.figures))

    def select[Entry: _Lesson](self, catalog: Iterable[Entry], solved: Collection[str] = ()) -> list[Entry]:
        """Return this path's lessons in order. Of two alternatives, take the one that the learner is further in."""
        by_number = {entry.number: entry for entry in catalog}
        steps = (
            [by_number[choice] for choice in (number, self.alternatives.get(number)) if choice in by_number]
            for number in self.lessons or by_number
        )
        return [max(choices, key=lambda entry: entry.rank_progress(solved)) for choices in steps if choices]

"""Spaced repetition: schedules a lesson's prediction questions for review before they are likely forgotten.

The FSRS library computes due dates from a question's whole history, so only that history is stored (`progress.py`).
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime
from random import Random

lazy import fsrs

from aurora_lab.common.home import Home
from aurora_lab.common.wording import pluralize
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.facts import strip_emphasis
from aurora_lab.course.formats.notebooks import Notebook, cell_mark
from aurora_lab.course.formats.plaintext import read_lesson_file
from aurora_lab.course.places import Catalog, CoursePaths
from aurora_lab.course.records.progress import FORGOTTEN, ProgressLog

MAX_QUESTIONS_PER_REVIEW = 5
SECONDS_PER_QUESTION = 25
OPTION = re.compile(r"^- \*\*([a-z])\*\* (.*?)(?=^- \*\*|\Z)", re.MULTILINE | re.DOTALL)
HEADING = re.compile(r"^#+ .*\n", re.MULTILINE)
OMITTED_MARKUP = re.compile(r"!\[[^]]*\]\(attachment:[^)]*\)|\s?\[\d+\.\d+\]|\*\*Predict\.\*\* ")
"""Pictures, citations and the "Predict." label, which are removed from questions."""
OPTION_REFERENCE = re.compile(r"\*\*[a-z]\*\*|(?<![\w'`/.-])(?:[b-e](?![\w'`/-]|\.\w)|a(?=[.,:;)]|$))")
"""An option's letter in a sentence: `It's b`, `not a, but c`."""
SUMMARY_OPTION = re.compile(r"(?:both|neither|(?:all|none) of (?:these|the above))\b", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Question:
    """A lesson's prediction, with its answer."""

    exercise: str
    text: str
    options: Mapping[str, str]
    right: str
    why: str

    def to_markdown(self, title: str) -> str:
        options = "\n".join(f"- **{letter}** {option}" for letter, option in self.options.items())
        return f"**{title}** ({self.exercise})\n\n{self.text}\n\n{options}\n"

    def shuffled(self, rng: Random) -> Question:
        """Return the question with its options shuffled, so that remembering a letter doesn't help.

        An option such as "neither" stays last. If any text refers to an option by letter, nothing is shuffled.
        """
        if any(map(OPTION_REFERENCE.search, [self.why, *self.options.values()])):
            return self
        letters = list(self.options)
        movable = len(letters) - bool(SUMMARY_OPTION.match(self.options[letters[-1]]))
        old_by_new = dict(
            zip(letters, rng.sample(letters[:movable], movable) + letters[movable:], strict=True)
        )
        right = next(new for new, old in old_by_new.items() if old == self.right)
        return replace(self, options={new: self.options[old] for new, old in old_by_new.items()}, right=right)


def load_question(paths: CoursePaths, exercise: str) -> Question:
    """Return the review question of an exercise that has a prediction. Raises CourseError."""
    lesson = exercise.partition(".")[0]
    prediction = load_lesson(paths.checks_path(lesson))[exercise].prediction
    assert prediction is not None, f"{exercise} has no prediction"
    text = _read_prediction_markdown(read_lesson_file(paths.notebook_path(lesson)), exercise)
    return Question(
        exercise,
        prediction.question or _parse_question_text(text),
        dict(_parse_options(text)),
        prediction.right,
        OMITTED_MARKUP.sub("", prediction.why),
    )


def read_prediction(notebook: Notebook, exercise: str) -> tuple[str, dict[str, str]]:
    """Return a prediction's question as the lesson asks it, and its options by letter."""
    question, options = parse_prediction(_read_prediction_markdown(notebook, exercise))
    return strip_emphasis(question), {letter: strip_emphasis(option) for letter, option in options.items()}


def parse_prediction(prose: str) -> tuple[str, dict[str, str]]:
    """Return the question and the options, as Markdown, from the cell above a prediction's cell."""
    paragraph = _parse_question_text(prose).rpartition("\n\n")[2]
    return " ".join(paragraph.removeprefix("**Predict** first.").split()), dict(_parse_options(prose))


def _read_prediction_markdown(notebook: Notebook, exercise: str) -> str:
    """Return the Markdown cell that precedes an exercise's prediction cell."""
    prose = ""
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            prose = str(cell.source)
        elif cell_mark(cell).get("role") == "prediction" and cell_mark(cell).get("exercise") == exercise:
            return prose
    return ""


def _parse_question_text(prose: str) -> str:
    """Return the text between the last heading and the options. Earlier text belongs to the previous exercise."""
    return OMITTED_MARKUP.sub("", HEADING.split(OPTION.split(prose, maxsplit=1)[0])[-1]).strip()


def _parse_options(prose: str) -> Iterator[tuple[str, str]]:
    for letter, option in OPTION.findall(prose):
        yield letter, " ".join(OMITTED_MARKUP.sub("", option).partition("\n\n")[0].split())


class ReviewSchedule:
    """The due dates of a learner's review questions."""

    def __init__(self, home: Home, lessons: Catalog) -> None:
        self._progress = ProgressLog(home)
        self._reviewable = {exercise for lesson in lessons for exercise in lesson.prediction_exercises}

    def due_dates(self) -> dict[str, datetime]:
        """Return each question's due date, earliest first."""
        history = self._progress.history()
        by_exercise = {
            exercise: _next_due_date(events)
            for exercise, events in history.items()
            if exercise in self._reviewable
        }
        return dict(sorted(by_exercise.items(), key=lambda item: item[1]))

    def due_exercises(self, now: datetime | None = None) -> list[str]:
        """Return the exercises whose questions are due today or earlier, regardless of the time of day."""
        today = _local_date(now or datetime.now(UTC))
        return [exercise for exercise, due_at in self.due_dates().items() if _local_date(due_at) <= today]

    def record_answer(self, exercise: str, is_correct: bool, now: datetime | None = None) -> int:
        """Record an answer, and return the number of days until the next review. Raises OSError."""
        now = now or datetime.now(UTC)
        # The same question may be open in a notebook and in a terminal. After the first answer it is no longer due,
        # so the second answer isn't recorded.
        if exercise in self.due_exercises(now):
            self._progress.record_review(exercise, is_correct, now)
        return (_local_date(self.due_dates()[exercise]) - _local_date(now)).days


def _next_due_date(events: Sequence[tuple[str, str]]) -> datetime:
    """Compute a question's due date from its history."""
    # Schedule in whole days from the first review on, and deterministically.
    scheduler = fsrs.Scheduler(learning_steps=(), relearning_steps=(), enable_fuzzing=False)
    card = fsrs.Card(card_id=1)
    for event, timestamp in events:
        rating = fsrs.Rating.Again if event == FORGOTTEN else fsrs.Rating.Good
        card, _ = scheduler.review_card(card, rating, _parse_timestamp(timestamp))
    return card.due


def _parse_timestamp(timestamp: str) -> datetime:
    """Parse a time from the progress file. An invalid or missing one counts as long ago."""
    try:
        return datetime.fromisoformat(timestamp).astimezone(UTC)
    except ValueError:
        return datetime(2026, 1, 1, tzinfo=UTC)


def _local_date(time: datetime) -> date:
    return time.astimezone().date()


def format_due_count(count: int) -> str:
    """Return a line with the number of due questions and the time that they take, or "" if none are due."""
    if not count:
        return ""
    minutes = max(1, round(min(count, MAX_QUESTIONS_PER_REVIEW) * SECONDS_PER_QUESTION / 60))
    subject = "1 question is" if count == 1 else f"{count} questions are"
    return f"{subject} due, {pluralize(minutes, 'minute')}"

"""Asks the review questions that are due, in a notebook or in a terminal."""

from collections.abc import Callable
from random import Random

lazy from IPython.display import Markdown, display

from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.overview.home_page import refresh_home_page
from aurora_lab.course.overview.review import (
    MAX_QUESTIONS_PER_REVIEW,
    Question,
    ReviewSchedule,
    load_question,
)
from aurora_lab.course.places import CoursePaths, find_places, read_catalog

Display = Callable[[Card | str], None]
"""Shows a question as Markdown, or the feedback on an answer as a card."""
ReadLine = Callable[[str], str]
"""Prompts for a line of input, which may be empty."""


def ask_due_questions(
    paths: CoursePaths, home: Home, show: Display, read_line: ReadLine, rng: Random | None = None
) -> None:
    """Ask up to MAX_QUESTIONS_PER_REVIEW due questions. Raises CourseError, OSError."""
    schedule = ReviewSchedule(home, read_catalog(paths.lessons))
    count = min(len(schedule.due_exercises()), MAX_QUESTIONS_PER_REVIEW)
    if not count:
        show(_nothing_due_card(schedule))
        return
    for number in range(1, count + 1):
        # Read the schedule each time, because another notebook may be asking too.
        if not (due := schedule.due_exercises()):
            return
        question = load_question(paths, due[0]).shuffled(rng or Random())
        show(question.to_markdown(f"Question {number} of {count}"))
        letter = ""
        while letter not in question.options:
            letter = (
                read_line(f"{', '.join(question.options)}, or Enter to stop: ").strip().lower().strip(".)'\"")
            )
            if not letter:
                return
        days = schedule.record_answer(question.exercise, letter == question.right)
        refresh_home_page(home)
        show(_feedback_card(question, letter, days))
    if remaining := len(schedule.due_exercises()):
        show(
            Card(
                Status.INFO,
                f"That's enough for now. Still due: {remaining}",
                (("", "To continue, run this again."),),
            )
        )


def _nothing_due_card(schedule: ReviewSchedule) -> Card:
    dates = list(schedule.due_dates().values())
    when = (
        f"The next one is due on {dates[0].astimezone():%B} {dates[0].astimezone().day}."
        if dates
        else "An exercise's question becomes due a few days after you solve it."
    )
    return Card(Status.INFO, "No question is due.", (("", when),))


def _feedback_card(question: Question, letter: str, days: int) -> Card:
    is_correct = letter == question.right
    rows = [("", question.why)]
    if not is_correct:
        rows.append(("Try it", f"`aurora-lab {question.exercise}` opens the experiment."))
    return Card(
        Status.PASS if is_correct else Status.INFO,
        f"Right, it's {question.right}."
        if is_correct
        else f"It's {question.right}: {question.options[question.right]}",
        (*rows, ("Next review", f"In {days} days." if days > 1 else "Tomorrow.")),
    )


def review_in_notebook(home: Home) -> None:
    """Show each question below the cell, and ask for a letter there. Raises CourseError, OSError."""

    def show(content: Card | str) -> None:
        display(Markdown(content) if isinstance(content, str) else content)  # type: ignore[no-untyped-call]

    def read_line(prompt: str) -> str:
        try:
            return input(prompt)
        except KeyboardInterrupt:  # The notebook's stop button acts like an empty line.
            return ""

    ask_due_questions(find_places(), home, show, read_line)

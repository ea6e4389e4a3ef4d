"""Tells the teacher how files, people and gradebook columns match, before anything is graded."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from pathlib import Path

from aurora_lab.grader.report import Submission, name_sort_key
from aurora_lab.grader.submissions.column_roles import normalize_text
from aurora_lab.grader.submissions.gradebook import GradebookOptions, plan_columns
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.roster import Roster, RosterError, Submitter
from aurora_lab.grader.submissions.scoring import max_points_by_exercise
from aurora_lab.grader.submissions.teams import Teams


def describe_matches(
    current: Sequence[Submission],
    earlier: Sequence[Submission],
    roster: Roster | None,
    *,
    teams: Teams,
    options: GradebookOptions,
    folder: Path | None,
) -> Iterator[str]:
    """Yield the messages about this run's submissions. `earlier` are the other stored ones.

    Raise RosterError if no points could be entered, or if a column's scale is unclear.
    """
    if not current or (roster is None and len(current) == 1):
        return
    copies = [copy for item in current for copy in teams.copies_for_members(item)]
    learners = LearnerIndex(
        [*(copy for item in earlier for copy in teams.copies_for_members(item)), *copies], roster
    )
    people = {learners.learner_for(item) for item in copies if item.student}
    owners = f" of {_count(len(people), 'learner')}" if people else ""
    found = f"Found {_count(len(current), 'file')}{owners}."
    yield f"{found} The roster has {_count(len(roster.person_rows()), 'learner')}." if roster else found
    if roster is None:
        if people and (unnamed := [item.name for item in current if not item.student]):
            yield f"No learner's name is in the path of: {join_names(unnamed)}."
        return
    if error := _describe_roster_mismatch(learners):
        raise RosterError(
            f"{error} Nothing was graded. Check that it is this class's roster, and that each file or folder has a "
            "learner's name, ID or email address."
        )
    for lesson in sorted(options.current_lessons):
        if missing := learners.without_submission(lesson):
            yield f"No submission for lesson {lesson}: {join_names(learner.name for learner in missing)}."
    usable = {learners.learner_for(item) for item in copies if not item.trouble}
    if unusable := people - usable:
        yield f"No file that can be graded: {join_names(learner.name for learner in unusable)}."
    if late := {learners.learner_for(item) for item in copies if item.late}:
        yield f"Late: {join_names(learner.name for learner in late)}."
    yield from describe_unmatched_learners(learners, roster)
    lessons = {
        item.expected_lesson
        for item in learners.submissions
        if item.expected_lesson and learners.learner_for(item).row is not None
    }
    points = {lesson: sum(max_points_by_exercise(lesson).values()) for lesson in lessons}
    for lesson, plan in plan_columns(roster, points, options, folder).items():
        if lesson in options.current_lessons:
            yield plan.note


def _describe_roster_mismatch(learners: LearnerIndex) -> str:
    """Return an error if no submitter is in the roster, or ""."""
    people = learners.with_submissions()
    if not people or any(learner.row is not None for learner in people):
        return ""
    assert learners.roster is not None
    hints = _describe_near_matches(people, learners.roster)
    return " ".join(
        [f"None of the submitters is in the roster: {join_names(item.name for item in people)}.", *hints]
    )


def describe_unmatched_learners(learners: LearnerIndex, roster: Roster) -> Iterator[str]:
    """Yield messages that say whose points aren't in the gradebook, and why."""
    unmatched = [learner for learner in learners.with_submissions() if learner.row is None]
    if unknown := [item.name for item in unmatched if not roster.matching_rows(Submitter(item.name))]:
        yield f"Not in the roster: {join_names(unknown)}."
    yield from _describe_near_matches(unmatched, roster)


def _describe_near_matches(unmatched: Collection[Learner], roster: Roster) -> Iterator[str]:
    if ambiguous := [item.name for item in unmatched if len(roster.matching_rows(Submitter(item.name))) > 1]:
        yield (
            "These names match more than one roster entry, so their points aren't in the gradebook: "
            f"{join_names(ambiguous)}."
        )
    names_by_word = defaultdict(set)
    for row in roster.person_rows() if unmatched else ():
        for word in roster.display_name(row).split():
            names_by_word[normalize_text(word)].add(row)
    for learner in unmatched:
        # A partial name isn't enough to award points, so only suggest the match.
        if len(rows := names_by_word[normalize_text(learner.name)]) == 1:
            yield f"If {learner.name} is {roster.display_name(min(rows))}, rename the folder to match the roster."


def join_names(names: Iterable[str]) -> str:
    """Sort and join names. Some platforms write a name as `Smith, Ann`, which needs another separator."""
    ordered = sorted(names, key=name_sort_key)
    return ("; " if any("," in name for name in ordered) else ", ").join(ordered)


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"

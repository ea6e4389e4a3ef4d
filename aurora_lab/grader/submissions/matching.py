"""Tells the teacher how files and people match, before anything is graded."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from aurora_lab.common.wording import pluralize
from aurora_lab.grader.report import Submission, join_names
from aurora_lab.grader.submissions.assignments import Assignment
from aurora_lab.grader.submissions.attribution import ANONYMOUS
from aurora_lab.grader.submissions.column_roles import normalize_text
from aurora_lab.grader.submissions.gradebook_columns import find_column
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex, submitter_of
from aurora_lab.grader.submissions.roster import BRIGHTSPACE, Roster, RosterError
from aurora_lab.grader.submissions.teams import Teams

MAX_PRINTED_NAMES = 30
ANONYMOUS_MESSAGE = (
    "Canvas has hidden the names in this download, and its gradebook doesn't have the anonymous IDs. Turn off the "
    "assignment's anonymous grading, and download the submissions again. Nothing was graded."
)


def describe_matches(
    current: Sequence[Submission],
    earlier: Sequence[Submission],
    roster: Roster | None,
    *,
    teams: Teams,
    assignments: Sequence[Assignment],
    dry_run: bool = True,
) -> Iterator[str]:
    """Yield the messages about this run's submissions. `earlier` are the other stored ones of its `assignments`.

    Raise RosterError if no points could be entered.
    """
    copies = [copy for item in current for copy in teams.copies_for_members(item)]
    learners = LearnerIndex(
        [*(copy for item in earlier for copy in teams.copies_for_members(item)), *copies], roster
    )
    people = {learners.learner_for(item) for item in copies if item.student}
    if len(current) > (0 if roster else 1):
        count = sum(not learners.roster.is_test_student(learner.row) for learner in people)
        owners = f" of {pluralize(count, 'learner')}" if count else ""
        owners += f" {'and' if count else 'of'} the Test Student" if count < len(people) else ""
        found = f"Found {pluralize(len(current), 'file')}{owners}."
        yield (
            f"{found} The roster has {pluralize(len(roster.learner_rows()), 'learner')}." if roster else found
        )
    yield from _describe_strays(current, learners, teams)
    if untimed := [item.name for item in current if item.platform == BRIGHTSPACE and not item.submitted]:
        yield f"The time in these names can't be read, so attempts may be out of order: {join_names(untimed)}."
    if roster is None:
        if people and (unnamed := [item.name for item in current if not item.student]):
            yield f"No learner's name is in the path of: {join_names(unnamed)}."
        return
    _validate_roster(learners, current)
    for assignment in assignments:
        column = find_column(roster, assignment.column)
        without = learners.without_submission(assignment.lesson)
        if missing := [learner.name for learner in without if not roster.is_excused(learner.row, column)]:
            is_short = dry_run or len(missing) <= MAX_PRINTED_NAMES
            names = join_names(missing) if is_short else f"{len(missing)} learners, whom grades.md lists"
            yield f"No submission for lesson {assignment.lesson}: {names}."
    usable = {learners.learner_for(item) for item in copies if not item.trouble}
    if unusable := people - usable:
        yield f"No file that can be graded: {join_names(learner.name for learner in unusable)}."
    if late := {learners.learner_for(item) for item in copies if item.late}:
        yield f"Late: {join_names(learner.name for learner in late)}."
    if any(item.platform and not roster.has_ids_of(item.platform) for item in current):
        yield "The roster doesn't have the IDs of these files, so learners are matched by name."
    if dry_run:  # otherwise they are named with the results
        yield from describe_unmatched_learners(learners)


def _describe_strays(current: Sequence[Submission], learners: LearnerIndex, teams: Teams) -> Iterator[str]:
    lessons: defaultdict[str, set[str]] = defaultdict(set)
    for item in current:
        if item.is_stray:
            lessons[learners.learner_for(teams.copies_for_members(item)[0]).name].add(item.contains)
    if lessons:
        names = [f"{name} (lesson {' and '.join(sorted(numbers))})" for name, numbers in lessons.items()]
        yield f"Notebooks of another lesson, which give no mark: {join_names(names)}."


def _validate_roster(learners: LearnerIndex, current: Sequence[Submission]) -> None:
    if any(item.platform == ANONYMOUS for item in current):
        raise RosterError(ANONYMOUS_MESSAGE)
    people = learners.by_key.values()
    if not people or any(learner.row is not None for learner in people):
        return
    advice = (
        "it is this class's roster, and that each file or folder has a learner's name, ID or email address"
    )
    if learners.roster.is_moodle_worksheet:
        advice = "it is the grading worksheet of this assignment. Moodle gives each assignment other IDs"
    sentences = [
        f"None of the submitters is in the roster: {join_names(item.name for item in people)}.",
        *_describe_near_matches(people, learners.roster),
        f"Nothing was graded. Check that {advice}.{learners.roster.encoding_hint}",
    ]
    raise RosterError(" ".join(sentences))


def describe_unmatched_learners(learners: LearnerIndex) -> Iterator[str]:
    """Yield messages that say whose points aren't in the gradebook, and why."""
    unmatched = {
        learner: bool(learners.roster.matching_rows(submitter_of(item)))
        for item in learners.submissions
        if (learner := learners.learner_for(item)).row is None
    }
    if unknown := [learner.name for learner, has_candidates in unmatched.items() if not has_candidates]:
        yield f"Not in the roster: {join_names(unknown)}.{learners.roster.encoding_hint}"
    if ambiguous := [learner.name for learner, has_candidates in unmatched.items() if has_candidates]:
        yield (
            "These learners have namesakes that the roster can't tell apart, so their points aren't in the "
            f"gradebook: {join_names(ambiguous)}. Use a roster with their IDs, or enter the marks by hand."
        )
    yield from _describe_near_matches(unmatched, learners.roster)


def _describe_near_matches(unmatched: Collection[Learner], roster: Roster) -> Iterator[str]:
    names_by_word = defaultdict(set)
    if unmatched:
        for row in roster.person_rows():
            for word in roster.display_name(row).split():
                names_by_word[normalize_text(word)].add(row)
    for learner in unmatched:
        # A partial name isn't enough to award points, so only suggest the match.
        if len(rows := names_by_word[normalize_text(learner.name)]) == 1:
            yield f"If {learner.name} is {roster.display_name(min(rows))}, rename the folder to match the roster."

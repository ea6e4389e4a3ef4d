"""Groups submissions by learner, using the roster or the names that came with the files."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.column_roles import normalize_text
from aurora_lab.grader.submissions.roster import Roster, Submitter, name_variants


@dataclass(frozen=True, slots=True)
class Learner:
    name: str
    """The display name, which is unique in the class."""
    key: tuple[str, ...]
    row: int | None = None
    """The learner's row in the roster."""


class LearnerIndex:
    """Maps submissions to learners, and finds everyone who is in the roster or has submitted something."""

    def __init__(self, submissions: Iterable[Submission], roster: Roster | None = None) -> None:
        self.roster = roster
        self.submissions = list(submissions)
        self._ambiguous_names = _find_ambiguous_names(self.submissions)
        keys = [self._learner_key(submission) for submission in self.submissions]
        keys_by_name: defaultdict[str, set[tuple[str, ...]]] = defaultdict(set)
        for submission, key in zip(self.submissions, keys, strict=True):
            keys_by_name[_submitter_name(submission)].add(key)
        self._by_location = {
            _submission_location(submission): self._build_learner(
                submission, key, len(keys_by_name[_submitter_name(submission)]) > 1
            )
            for submission, key in zip(self.submissions, keys, strict=True)
        }

    def learner_for(self, submission: Submission) -> Learner:
        return self._by_location[_submission_location(submission)]

    def with_submissions(self) -> list[Learner]:
        """Return all learners who have submitted something."""
        return list({learner.key: learner for learner in self._by_location.values()}.values())

    def without_submission(self, lesson: str) -> list[Learner]:
        """Return the people in the roster who have no file for a lesson. A file of an unknown lesson may be it."""
        rows = {
            self.learner_for(item).row for item in self.submissions if item.expected_lesson in ("", lesson)
        }
        people = self.roster.person_rows() if self.roster else []
        return [self.learner_in_row(row) for row in people if row not in rows]

    def all_names(self) -> list[str]:
        """Return the names of all learners, including those without submissions."""
        rows = self.roster.person_rows() if self.roster else []
        return [
            *(self.learner_in_row(row).name for row in rows),
            *(learner.name for learner in self.with_submissions() if learner.row is None),
        ]

    def find(self, text: str) -> list[Learner]:
        """Return the learners that match a name, id or email address as a teacher typed it."""
        if self.roster is not None and (rows := self.roster.matching_rows(Submitter(text, text))):
            return [self.learner_in_row(row) for row in sorted(rows)]
        variants = name_variants(text) | {normalize_text(text)}
        return [
            learner
            for learner in self.with_submissions()
            if learner.row is None
            and variants & (name_variants(learner.name) | set(map(normalize_text, learner.key[1:])))
        ]

    def learner_in_row(self, row: int) -> Learner:
        assert self.roster is not None
        name = self.roster.display_name(row)
        namesakes = sum(
            self.roster.display_name(other) == name for other in self.roster.matching_rows(Submitter(name))
        )
        return Learner(
            f"{name} ({self.roster.stable_id(row)})" if namesakes > 1 else name, ("row", str(row)), row
        )

    def _learner_key(self, submission: Submission) -> tuple[str, ...]:
        name = normalize_text(submission.student)
        if self.roster is not None:
            row = self.roster.find_row(Submitter(submission.student, submission.student_id))
            if row is not None:
                return "row", str(row)
        if not name:
            return "file", *_submission_location(submission)
        return ("person", name, submission.student_id) if name in self._ambiguous_names else ("person", name)

    def _build_learner(self, submission: Submission, key: tuple[str, ...], has_namesake: bool) -> Learner:
        if key[0] == "row":
            return self.learner_in_row(int(key[1]))
        name = _submitter_name(submission)
        return Learner(f"{name} ({submission.student_id or submission.place})" if has_namesake else name, key)


def _submission_location(submission: Submission) -> tuple[str, str]:
    return submission.place, submission.name


def _submitter_name(submission: Submission) -> str:
    return submission.student or submission.name


def _find_ambiguous_names(submissions: Sequence[Submission]) -> set[str]:
    """Return the names that belong to several people, because they have several ids within one lesson.

    Ids aren't compared across lessons, because Moodle gives the same person a new id for each one.
    """
    ids: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
    for submission in submissions:
        if submission.expected_lesson:
            ids[normalize_text(submission.student), submission.expected_lesson].add(submission.student_id)
    return {name for (name, _), student_ids in ids.items() if len(student_ids - {""}) > 1}

"""Groups submissions by learner, using the roster or the names that came with the files."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.column_roles import normalize_text
from aurora_lab.grader.submissions.roster import EMPTY_ROSTER, MOODLE, Roster, Submitter, name_variants

LearnerKey = tuple[str, ...]
"""Equal for all submissions of one learner, however their name is spelled."""


@dataclass(frozen=True, slots=True)
class Learner:
    name: str
    """The display name, which is unique in the class."""
    key: LearnerKey
    row: int | None = None
    """The learner's row in the roster."""


class LearnerIndex:
    """Maps submissions to learners, and finds everyone who is in the roster or has submitted something."""

    def __init__(self, submissions: Iterable[Submission], roster: Roster | None = None) -> None:
        self.roster = roster or EMPTY_ROSTER
        self.submissions = list(submissions)
        self._namesakes = _find_namesakes(self.submissions)
        self._ambiguous_names = {name for name, _ in self._namesakes}
        keyed = [(submission, self._learner_key(submission)) for submission in self.submissions]
        self._keys_by_name: defaultdict[str, set[LearnerKey]] = defaultdict(set)
        for submission, key in keyed:
            self._keys_by_name[_submitter_name(submission)].add(key)
        self.by_key = {key: self._build_learner(submission, key) for submission, key in keyed}
        """All learners who have submitted something. Each has one name, however their files spell it."""
        self._by_location = {_submission_location(submission): self.by_key[key] for submission, key in keyed}

    def learner_for(self, submission: Submission) -> Learner:
        indexed = self._by_location.get(_submission_location(submission))
        return indexed or self._build_learner(submission, self._learner_key(submission))

    def without_submission(self, lesson: str) -> list[Learner]:
        """Return the people in the roster who have no file for a lesson. A file of an unknown lesson may be it."""
        rows = {
            self.learner_for(item).row for item in self.submissions if item.expected_lesson in ("", lesson)
        }
        return [self.learner_in_row(row) for row in self.roster.learner_rows() if row not in rows]

    def all_names(self) -> list[str]:
        """Return the names of all learners, including those without submissions."""
        return [
            *(self.learner_in_row(row).name for row in self.roster.person_rows()),
            *(learner.name for learner in self.by_key.values() if learner.row is None),
        ]

    def find(self, text: str) -> list[Learner]:
        """Return the learners that match a name, id or email address as a teacher typed it."""
        if rows := self.roster.matching_rows(Submitter(text, text)):
            return [self.learner_in_row(row) for row in sorted(rows)]
        variants = name_variants(text) | {normalize_text(text)}
        return [
            learner
            for learner in self.by_key.values()
            if learner.row is None
            and variants & (name_variants(learner.name) | set(map(normalize_text, learner.key[1:])))
        ]

    def learner_in_row(self, row: int) -> Learner:
        name = self.roster.display_name(row)
        namesakes = sum(
            self.roster.display_name(other) == name for other in self.roster.matching_rows(Submitter(name))
        )
        return Learner(
            f"{name} ({self.roster.lasting_id(row)})" if namesakes > 1 else name, ("row", str(row)), row
        )

    def _learner_key(self, submission: Submission) -> LearnerKey:
        name = normalize_text(submission.student)
        if (row := self._find_row(submission)) is not None:
            return "row", str(row)
        if not name:
            return "file", *_submission_location(submission)
        return ("person", name, submission.student_id) if name in self._ambiguous_names else ("person", name)

    def _find_row(self, submission: Submission) -> int | None:
        row = self.roster.find_row(submitter_of(submission))
        if (normalize_text(submission.student), submission.expected_lesson) not in self._namesakes:
            return row
        by_id = Submitter("", submission.student_id, platform=submission.platform)
        return row if row == self.roster.find_row(by_id) else None

    def _build_learner(self, submission: Submission, key: LearnerKey) -> Learner:
        if key[0] == "row":
            return self.learner_in_row(int(key[1]))
        name = _submitter_name(submission)
        has_namesake = len(self._keys_by_name[name]) > 1
        if submission.student_id not in ("", name, name.lower()):
            has_namesake |= bool(self.roster.matching_rows(Submitter(name)))
        return Learner(f"{name} ({submission.student_id or submission.place})" if has_namesake else name, key)


def submitter_of(submission: Submission) -> Submitter:
    return Submitter(
        submission.student,
        submission.student_id,
        submission.feedback,
        submission.partners,
        submission.platform,
    )


def with_lasting_ids(submissions: Iterable[Submission], lessons: Collection[str]) -> list[Submission]:
    """Outside `lessons`, replace Moodle's participant numbers with roster ids. The numbers differ by assignment."""
    return [
        replace(item, student_id=item.roster_id or item.student_id, platform="")
        if item.platform == MOODLE and item.expected_lesson not in lessons and item.roster_id != ""
        else item
        for item in submissions
    ]


def _submission_location(submission: Submission) -> tuple[str, str]:
    return submission.place, submission.name


def _submitter_name(submission: Submission) -> str:
    return submission.student or submission.name


def _find_namesakes(submissions: Sequence[Submission]) -> set[tuple[str, str]]:
    """Return each name and lesson for which several people, with different ids, have submitted.

    Moodle gives the same person a new id for each assignment, so its ids are compared only within a download.
    """
    ids: defaultdict[tuple[str, str, str, Path | None], set[str]] = defaultdict(set)
    for item in submissions:
        if item.expected_lesson and item.student_id:
            folder = Path(item.name.partition("_assignsubmission_")[0]).parent
            download = folder if "_assignsubmission_" in item.name else None
            ids[normalize_text(item.student), item.expected_lesson, item.platform, download].add(
                item.student_id
            )
    namesakes = {(name, lesson) for (name, lesson, *_), student_ids in ids.items() if len(student_ids) > 1}
    # A hub's accounts are different people even if they have no lesson in common.
    of_accounts = [
        item for item in submissions if item.student_id == item.student.lower() and not item.platform
    ]
    accounts = Counter(map(normalize_text, {item.student_id for item in of_accounts}))
    names = {(normalize_text(item.student), item.expected_lesson) for item in of_accounts}
    return namesakes | {(name, lesson) for name, lesson in names if accounts[name] > 1}

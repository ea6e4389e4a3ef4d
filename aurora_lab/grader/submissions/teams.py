"""Credits a team's submission to all its members, whichever of them submitted it.

Teams can change between lessons, so each lesson's teams are stored in `teams.json` in the reports folder.
"""

import json
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.column_roles import KEYWORDS, normalize_text
from aurora_lab.grader.submissions.learners import submitter_of
from aurora_lab.grader.submissions.roster import Roster, RosterError, Submitter, read_roster

TEAMS_FILE = "teams.json"
TeamMembers = Mapping[str, Sequence[Sequence[str]]]
"""The name and id of each member, by team name."""


def read_teams(path: Path, roster: Roster) -> TeamMembers:
    """Read the teams from a CSV file with a row for each learner. Raise RosterError."""
    team_list = read_roster(path)
    header = team_list.normalized_header
    column = next((header.index(word) for word in KEYWORDS["teams"]["team"].split() if word in header), None)
    if column is None:
        raise RosterError(
            f"{path} has no column called team or group. It has: {', '.join(team_list.header)}."
        )
    team_by_row: dict[int, str] = {}
    for number in range(len(team_list.rows)):
        if not (team := team_list.cell(number, column)):
            continue
        name = team_list.display_name(number)
        row = roster.find_row(Submitter(name, team_list.stable_id(number)))
        if row is None:
            raise RosterError(
                f"{path} has {name} in {team}, but that name doesn't match exactly one roster entry."
                f"{team_list.dialect.describe_encoding('this file')}{roster.encoding_hint}"
            )
        if normalize_text(team_by_row.setdefault(row, team)) != normalize_text(team):
            raise RosterError(
                f"{path} has {name} in {team_by_row[row]} and in {team}. Remove one of the two lines."
            )
    first_spelling = {normalize_text(team): team for team in reversed(team_by_row.values())}
    teams = defaultdict(list)
    for row, team in team_by_row.items():
        teams[first_spelling[normalize_text(team)]].append([roster.display_name(row), roster.lasting_id(row)])
    return dict(teams)


class Teams:
    """The teams of each lesson."""

    def __init__(self, folder: Path | None, roster: Roster | None) -> None:
        """Load the teams stored in `folder`. Raise RosterError if they can't be read."""
        self._folder = folder
        self._roster = roster
        self._members: dict[str, TeamMembers] = {}
        self._build_indexes()
        if folder is None or not (folder / TEAMS_FILE).exists():
            return
        try:
            self._members = json.loads((folder / TEAMS_FILE).read_text(encoding="utf-8"))
            self._build_indexes()
        except (OSError, ValueError, TypeError, AttributeError) as error:
            raise RosterError(
                f"The teams in {folder / TEAMS_FILE} cannot be read ({error}). Remove that file, and specify "
                "the teams again with --teams."
            ) from error

    def set_teams(self, lessons: Iterable[str], members: TeamMembers) -> None:
        self._members |= dict.fromkeys(lessons, members)
        self._build_indexes()

    def save(self) -> None:
        """Store the teams, if there are any. Raise OSError."""
        if self._folder is None or not self._members:
            return
        self._folder.mkdir(parents=True, exist_ok=True)
        (self._folder / TEAMS_FILE).write_text(json.dumps(self._members, indent=1) + "\n", encoding="utf-8")

    def find_team(self, submission: Submission) -> str:
        """Return a submission's team, or "" if none. It may be submitted under a member's name or the team's."""
        if (row := self._find_row(submission)) is not None:
            return self._by_row.get((submission.expected_lesson, row), "")
        return self._by_name.get((submission.expected_lesson, normalize_text(submission.student)), "")

    def copies_for_members(self, submission: Submission) -> list[Submission]:
        """Return a copy of the submission for each member of its team, or of the group that the platform lists."""
        members: Sequence[Sequence[str]]
        if team := self.find_team(submission):
            submitter_row = self._find_row(submission)
            members = sorted(
                self._members[submission.expected_lesson][team],
                key=lambda member: self._find_member(member) != submitter_row,
            )
            submission = replace(submission, platform="")  # the members have the roster's ids
        elif submission.partners:
            team = "group"
            members = [(submission.student, submission.student_id), *submission.partners]
        else:
            return [submission]
        return [
            replace(
                submission,
                name=f"{submission.name} ({team})",
                place=f"{submission.place} {number}",
                student=name,
                student_id=student_id,
                # A platform accepts only one feedback file per submission.
                feedback="" if number else submission.feedback,
            )
            for number, (name, student_id) in enumerate(members)
        ]

    def describe_team_sizes(self, lessons: Iterable[str]) -> list[str]:
        """Return a note on each lesson's team sizes.

        Large sizes show the teacher that the team column really lists class sections.
        """
        return [
            f"In lesson {lesson}, a submission counts for the whole team. Teams: {len(teams)}, largest team "
            f"size: {max(map(len, teams.values()))}."
            for lesson in sorted(lessons)
            if (teams := self._members.get(lesson))
        ]

    def _build_indexes(self) -> None:
        teams = [(lesson, *team) for lesson, members in self._members.items() for team in members.items()]
        all_members = sorted({tuple(member) for _, _, members in teams for member in members})
        self._member_roster = self._roster or Roster(["name", "id"], all_members)
        self._by_name = {(lesson, normalize_text(team)): team for lesson, team, _ in teams}
        self._by_row = {
            (lesson, self._find_member(member)): team for lesson, team, members in teams for member in members
        }

    def _find_member(self, member: Sequence[str]) -> int | None:
        return self._member_roster.find_row(Submitter(member[0], member[1]))

    def _find_row(self, submission: Submission) -> int | None:
        return self._member_roster.find_row(submitter_of(submission))

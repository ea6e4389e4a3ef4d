"""Lets what a team has handed in count for each member, whoever of them has handed it in.

Teams change from lesson to lesson. So the folder of the reports remembers those of each lesson, in `teams.json`.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.people import WORDS, Person, Roster, RosterError, plain, read_roster

FILE = "teams.json"
Members = Mapping[str, Sequence[Sequence[str]]]
"""The name and the id of each member, by the team's name."""


def read_teams(path: Path, roster: Roster) -> Members:
    """The teams in a list with a line for each learner. Raises RosterError."""
    listed = read_roster(path)
    header = [plain(name) for name in listed.header]
    column = next((header.index(word) for word in WORDS["teams"]["team"].split() if word in header), None)
    if column is None:
        raise RosterError(f"{path} has no column called team or group. It has: {', '.join(listed.header)}.")
    team_of: dict[int, str] = {}
    for number, cells in enumerate(listed.rows):
        if not (team := "".join(cells[column : column + 1]).strip()):
            continue
        name = listed.name_of(number)
        row = roster.row_of(Person(name, listed.id_of(number)))
        if row is None:
            raise RosterError(
                f"{path} has {name} in {team}, but the roster has nobody like that, or several."
            )
        if plain(team_of.setdefault(row, team)) != plain(team):
            raise RosterError(
                f"{path} has {name} in {team_of[row]} and in {team}. Leave one of the two lines."
            )
    spelt = {plain(team): team for team in reversed(team_of.values())}
    teams = defaultdict(list)
    for row, team in team_of.items():
        teams[spelt[plain(team)]].append([roster.name_of(row), roster.id_of(row)])
    return dict(teams)


class Teams:
    """The teams of each lesson."""

    def __init__(self, folder: Path | None, roster: Roster | None) -> None:
        """Load those that a folder remembers. Raises RosterError."""
        self._folder, self._roster = folder, roster
        self._members: dict[str, Members] = {}
        self._by_row: dict[tuple[str, int | None], str] = {}
        self._by_name: dict[tuple[str, str], str] = {}
        if folder is None or not (folder / FILE).exists():
            return
        try:
            self._members = json.loads((folder / FILE).read_text(encoding="utf-8"))
            self._index()
        except (OSError, ValueError, TypeError, AttributeError) as error:
            raise RosterError(
                f"The teams in {folder / FILE} cannot be read ({error}). Remove that file, and name them with --teams."
            ) from error

    def choose(self, lessons: Iterable[str], members: Members) -> None:
        """Let these be the teams of some lessons from now on. Raises OSError."""
        assert self._folder is not None
        self._members |= dict.fromkeys(lessons, members)
        self._index()
        (self._folder / FILE).write_text(json.dumps(self._members, indent=1) + "\n", encoding="utf-8")

    def of(self, item: Submission) -> str:
        """The team of a hand-in that is a member's, or has the team's own name. Empty if there is none."""
        if (row := self._row(item.student, item.student_id)) is not None:
            return self._by_row.get((item.lesson, row), "")
        return self._by_name.get((item.lesson, plain(item.student)), "")

    def for_each_member(self, item: Submission) -> list[Submission]:
        """A hand-in as if each member of its team had handed it in."""
        if not (team := self.of(item)):
            return [item]
        own = self._row(item.student, item.student_id)
        members = sorted(self._members[item.lesson][team], key=lambda member: self._row(*member) != own)
        return [
            replace(
                item,
                name=f"{item.name} ({team})",
                place=f"{item.place} {number}",
                student=name,
                student_id=student_id,
                feedback="" if number else item.feedback,  # a platform has one place for it
            )
            for number, (name, student_id) in enumerate(members)
        ]

    def notes(self, lessons: Iterable[str]) -> list[str]:
        """How large the teams are: a column with the sections of a class would show here."""
        sizes = {lesson: [*map(len, self._members.get(lesson, {}).values())] for lesson in sorted(lessons)}
        return [
            f"In lesson {lesson}, a hand-in counts for the whole team. Teams: {len(each)}, the largest of {max(each)}."
            for lesson, each in sizes.items()
            if each
        ]

    def _index(self) -> None:
        teams = [(lesson, *team) for lesson, members in self._members.items() for team in members.items()]
        everybody = sorted({tuple(each) for _, _, members in teams for each in members})
        self._list = self._roster or Roster(["name", "id"], everybody)
        self._by_name = {(lesson, plain(team)): team for lesson, team, _ in teams}
        self._by_row = {
            (lesson, self._row(*each)): team for lesson, team, members in teams for each in members
        }

    def _row(self, name: str, student_id: str) -> int | None:
        return self._list.row_of(Person(name, student_id)) if self._members else None

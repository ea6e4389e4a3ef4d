"""Finds the owners of a class's repositories on GitHub, which are named ASSIGNMENT-USER or ASSIGNMENT-TEAM.

Classroom 50 begins ASSIGNMENT with the classroom's name.
Both halves may have hyphens. `gh classroom clone student-repos` puts the repositories in ASSIGNMENT-submissions/,
which gives the assignment's name. Elsewhere, it is the prefix that leaves most of the roster's user names.
"""

from collections import Counter
from collections.abc import Sequence
from itertools import pairwise

from aurora_lab.grader.submissions.roster import GITHUB, Roster, Submitter

CLONE_FOLDER_SUFFIX = "-submissions"


def identify_repository_owners(paths: Sequence[Sequence[str]], roster: Roster) -> list[Submitter | None]:
    """Return the owner for each path, which is a list of folders, or None if it isn't in such a repository."""
    column = roster.github_column
    users = {
        user: Submitter(roster.display_name(row), roster.stable_id(row))
        for row in roster.person_rows()
        if (user := roster.cell(row, column).casefold())
    }
    folders = {folder for path in paths for folder in path}
    prefixes = Counter(
        prefix for folder in folders for prefix, rest in _splits(folder) if rest.casefold() in users
    )

    def find_owner(path: Sequence[str]) -> str:
        for parent, folder in pairwise(path):
            prefix = f"{parent.removesuffix(CLONE_FOLDER_SUFFIX)}-"
            if parent.endswith(CLONE_FOLDER_SUFFIX) and folder.startswith(prefix):
                return folder.removeprefix(prefix)
        owners = [
            folder if folder.casefold() in users else max(splits, key=lambda split: prefixes[split[0]])[1]
            for folder in path
            if (splits := [split for split in _splits(folder) if split[0] in prefixes])
            or folder.casefold() in users
        ]
        # An outer folder, such as `lesson-00-late`, may have the prefix, too.
        return next((owner for owner in owners if owner.casefold() in users), "".join(owners[-1:]))

    return [
        users.get(owner.casefold(), Submitter(owner, owner, platform=GITHUB)) if owner else None
        for owner in map(find_owner, paths)
    ]


def split_at_each(text: str, separator: str) -> list[tuple[str, str]]:
    """Return what comes before and after each occurrence of a character."""
    return [(text[:at], text[at + 1 :]) for at, letter in enumerate(text) if letter == separator]


def _splits(folder: str) -> list[tuple[str, str]]:
    return [] if folder.endswith(CLONE_FOLDER_SUFFIX) else split_at_each(folder, "-")

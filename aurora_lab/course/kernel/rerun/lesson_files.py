"""Undoes what cells have done to the lesson's files, such as a Terraform configuration and its state."""

import base64
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from aurora_lab.common.changes import Change, Verb

MAX_FILE_BYTES = 2_000_000
TOO_LARGE = "*"

Contents = Mapping[str, str]
"""The content of files in base64, by their path from the notebook's folder."""
FileChanges = Mapping[str, Sequence[str | None]]
"""Each file's content before and after a run. None means that there was no such file."""


def read_files(root: Path, folders: Iterable[str]) -> Contents:
    paths = (path for folder in folders for path in (root / folder).glob("*") if path.is_file())
    return {str(path.relative_to(root)): _read(path) for path in paths}


def compare_files(before: Contents, after: Contents) -> dict[str, list[str | None]]:
    changes = {name: [before.get(name), after.get(name)] for name, _ in before.items() ^ after.items()}
    return {name: contents for name, contents in changes.items() if TOO_LARGE not in contents}


def find_outside_edits(root: Path, runs: Iterable[FileChanges]) -> list[Change]:
    """Return the files of these runs that somebody else has changed in between or since."""
    latest: dict[str, str | None] = {}
    edited = set()
    for changes in runs:
        for name, (before, after) in changes.items():
            if latest.get(name, before) != before:
                edited.add(name)
            latest[name] = after
    edited |= {
        name for name, text in latest.items() if (root / name).is_file() and _read(root / name) != text
    }
    return [Change(Verb.CHANGED, "file", name) for name in sorted(edited)]


def restore_files(root: Path, changes: FileChanges) -> None:
    for name, (before, _) in changes.items():
        if before is None:
            (root / name).unlink(missing_ok=True)
        elif (root / name).parent.is_dir():
            (root / name).write_bytes(base64.b64decode(before))


def _read(path: Path) -> str:
    return (
        base64.b64encode(path.read_bytes()).decode() if path.stat().st_size <= MAX_FILE_BYTES else TOO_LARGE
    )

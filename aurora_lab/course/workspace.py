"""The learner's workspace. Lessons are copied into it, and a learner's changes are never overwritten.

Each file of the course is handled according to the workspace's copy:

- Missing: the file is copied.
- Identical: nothing happens.
- Unchanged since it was copied: it is updated.
- Changed by the learner: it is kept. Each new version is saved next to it once, under another name.

The hashes of copied files are in `.aurora-lab/manifest.json`. If the manifest is lost or damaged, or a copy was
interrupted, files count as changed by the learner. For a notebook, only the cells are hashed, because JupyterLab
changes the metadata just by opening it.
"""

import hashlib
import json
import os
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import Any

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.learner_folders import TEACHERS_COPY
from aurora_lab.course.left_out_lessons import read_adapted
from aurora_lab.course.places import (
    COURSE_FILE,
    CatalogEntry,
    CourseError,
    CoursePaths,
    find_builtin_course,
    find_places,
    read_catalog,
)

BACKUP_DIR = "backups"
MAX_ENTRIES = 5000
"""How many files and folders are searched for notebooks, from the top down."""

MANIFEST_VERSION = 1
"""The manifest's format version."""
_CELL_HASHES: dict[str, str] = {}
"""By the hash of the whole file. A start hashes each lesson three times."""


def default_workspace() -> Path:
    """Return `$AURORA_LAB_WORKSPACE`, or `~/aurora-lab` (`~/aurora-lab-work` if that is a checkout)."""
    if configured := os.environ.get("AURORA_LAB_WORKSPACE"):
        return Path(configured).expanduser().absolute()
    folder = Path.home() / "aurora-lab"
    return folder.with_name("aurora-lab-work") if (folder / "pyproject.toml").exists() else folder


def resolve_workspace(option: Path | None) -> Path:
    """Return the absolute path of the `--workspace` option, or of the default workspace."""
    return (option.expanduser() if option else default_workspace()).absolute()


def find_lesson(name: str) -> CatalogEntry:
    """Return the lesson with this number, slug or file name. Raise CourseError if there is none."""
    lessons = read_catalog(find_places().lessons)
    normalized = PurePosixPath(name.replace("\\", "/")).name.removesuffix(".ipynb").replace("-", "_").lower()
    for lesson in lessons:
        stem = lesson.path.stem
        if normalized in {stem, stem.partition("_")[2]} or (
            normalized.isdecimal() and int(normalized) == int(lesson.number)
        ):
            return lesson
    available = ", ".join(lesson.path.stem for lesson in lessons) or "none"
    raise CourseError(f"There is no lesson {name!r}. The lessons are: {available}.")


def unused_path(folder: Path, stem: str, suffix: str = "") -> Path:
    """Return a new path in `folder`. If the name is taken, a number is appended to its stem."""
    path = folder / f"{stem}{suffix}"
    number = 2
    while os.path.lexists(path):
        path = folder / f"{stem}-{number}{suffix}"
        number += 1
    return path


def list_notebooks(folder: Path) -> list[Path]:
    """Return the learner's notebooks, without hidden ones, backups and a teacher's copies."""
    return [
        path
        for path in islice(_walk(folder), MAX_ENTRIES)
        if path.suffix == ".ipynb" and not TEACHERS_COPY.search(path.name) and path.is_file()
    ]


def _walk(top: Path) -> Iterator[Path]:
    folders = deque([top])
    while folders:
        with suppress(OSError):
            for path in sorted(folders.popleft().iterdir(), key=os.fspath):
                if not path.name.startswith(".") and path != top / BACKUP_DIR:
                    yield path
                    if path.is_dir() and not path.is_symlink():
                        folders.append(path)


class Workspace:
    """The folder with a learner's copies of the course's files."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    @property
    def manifest_path(self) -> Path:
        """The file with the hash of each course file as it was copied."""
        return self.folder / ".aurora-lab" / "manifest.json"

    def refresh(self, lessons_dir: Path, extra_files: Mapping[str, bytes] | None = None) -> dict[str, str]:
        """Copy or update the course's files, as the module docstring describes. Raise OSError on failure.

        `extra_files` maps the names of files that aren't in `lessons_dir` to their contents. Return a mapping from each
        edited file's name to the name of the new version that was saved next to it.
        """
        self.manifest_path.parent.mkdir(parents=True, exist_ok=True)
        hashes = self._read_manifest()
        conflicts = {}
        for name, content in (*_read_course_files(lessons_dir), *(extra_files or {}).items()):
            if new_version := self._refresh_file(name, content, hashes):
                conflicts[name] = new_version
        self._write_manifest(hashes)
        return conflicts

    def has_own_work(self, path: Path) -> bool:
        """Return whether a file differs from everything that was copied from the course. Raise OSError."""
        if hashes := self._read_manifest().values():
            return _hash_file(path) not in {None, *hashes}
        return path.is_file() and not path.is_symlink()  # A hub's copies have nothing to be compared with.

    def is_unchanged(self, path: Path) -> bool:
        """Return whether a file is still as it was copied from the course under this name. Raise OSError."""
        return _hash_file(path) == self._read_manifest().get(path.relative_to(self.folder).as_posix(), "")

    def record_copy(self, lesson: Path) -> None:
        """Record that the workspace's copy is based on this version, which then isn't offered. Raise OSError."""
        hashes = self._read_manifest() | {
            lesson.name: _hash_content(lesson.name, read_adapted(lesson, find_places()))
        }
        hashes.pop(f"offered:{lesson.name}", None)
        self._write_manifest(hashes)

    def reset_lesson(self, lesson: CatalogEntry, now: datetime) -> Path | None:
        """Restore a lesson's original notebook, and return the path of the learner's backup, if any.

        Raise OSError on failure.
        """
        hashes = self._read_manifest()
        target = self.folder / lesson.path.name
        backup = self.move_to_backups(target, now) if os.path.lexists(target) else None
        self._refresh_file(target.name, read_adapted(lesson.path, find_places()), hashes)
        self._write_manifest(hashes)
        return backup

    def move_to_backups(self, path: Path, now: datetime) -> Path:
        """Rename instead of copying, so that a complete copy of the learner's work always exists. Raise OSError."""
        backup = self._backup_path(path, now)
        backup.parent.mkdir(parents=True, exist_ok=True)
        return path.rename(backup)

    def back_up(self, path: Path, now: datetime) -> Path:
        """Copy a learner's file to a dated backup, and return the backup's path. Raise OSError on failure."""
        backup = self._backup_path(path, now)
        _write_file(backup, path.read_bytes())
        return backup

    def _refresh_file(self, name: str, content: bytes, hashes: dict[str, str]) -> str:
        """Update a file and its entries in `hashes`. Return the name of a new version saved next to it, or ""."""
        target = self.folder / name
        new_hash = _hash_content(name, content)
        current_hash = _hash_file(target)
        if current_hash != new_hash:
            is_unchanged = current_hash is not None and current_hash == hashes.get(name)
            if os.path.lexists(target) and not is_unchanged:
                return self._offer_new_version(name, content, hashes)
            _write_file(target, content)
        hashes[name] = new_hash
        hashes.pop(f"offered:{name}", None)
        return ""

    def _offer_new_version(self, name: str, content: bytes, hashes: dict[str, str]) -> str:
        new_hash = _hash_content(name, content)
        if hashes.get(f"offered:{name}", hashes.get(name)) == new_hash:
            return ""
        stem, suffix = os.path.splitext(name)  # noqa: PTH122 - a relative path as text
        path = unused_path(self.folder, f"{stem}.updated", suffix)
        _write_file(path, content)
        hashes[f"offered:{name}"] = new_hash
        return path.relative_to(self.folder).as_posix()

    def _backup_path(self, path: Path, now: datetime) -> Path:
        return unused_path(self.folder / BACKUP_DIR, f"{path.stem}.{now:%Y-%m-%d-%H%M%S}", path.suffix)

    def _read_manifest(self) -> dict[str, str]:
        try:
            files = json.loads(self.manifest_path.read_bytes())["files"]
            return {name: digest for name, digest in files.items() if isinstance(digest, str)}
        except FileNotFoundError, ValueError, KeyError, TypeError, AttributeError, RecursionError:
            return {}

    def _write_manifest(self, hashes: dict[str, str]) -> None:
        text = json.dumps({"version": MANIFEST_VERSION, "files": hashes}, indent=1, sort_keys=True).encode()
        if not self.manifest_path.is_file() or self.manifest_path.read_bytes() != text:
            _write_file(self.manifest_path, text)


def read_builtin_files(paths: CoursePaths) -> dict[str, bytes]:
    """Return what a course gets from our `lessons/`: the lessons that it takes, and any other file that it lacks."""
    builtin = find_builtin_course().lessons
    return {
        name: read_adapted(builtin / name, paths)
        for name, _ in _read_course_files(builtin)
        if name[:2] in paths.course.builtin_lessons
        or not (name[:2].isdecimal() or (paths.lessons / name).exists())
    }


def _read_course_files(lessons_dir: Path) -> Iterator[tuple[str, bytes]]:
    """Yield the relative name and content of each course file, skipping hidden files and folders."""
    for path in sorted(lessons_dir.rglob("*")):
        relative = path.relative_to(lessons_dir)
        if (
            path.is_file()
            and path.name != COURSE_FILE
            and not any(part.startswith((".", "__")) for part in relative.parts)
        ):
            yield relative.as_posix(), path.read_bytes()


def _hash_content(name: str, content: bytes) -> str:
    """Return a file's hash. For a notebook, hash only the cells."""
    digest = hashlib.sha256(content).hexdigest()
    if not name.endswith(".ipynb"):
        return digest
    if digest not in _CELL_HASHES:
        with suppress(ValueError, KeyError, TypeError, AttributeError, RecursionError):
            cells = [_normalize_cell(cell) for cell in json.loads(content)["cells"]]
            _CELL_HASHES[digest] = hashlib.sha256(json.dumps(cells, sort_keys=True).encode()).hexdigest()
    return _CELL_HASHES.get(digest, digest)


def _normalize_cell(cell: dict[str, Any]) -> dict[str, Any]:
    """Return a cell in canonical form, with text joined and empty fields removed."""
    return {name: value for name, value in _join_lines(cell).items() if value not in ({}, [], None)}


def _join_lines(value: Any) -> Any:
    """Recursively join lists of strings. A notebook may store any text as a list of lines."""
    if isinstance(value, dict):
        return {name: _join_lines(item) for name, item in value.items()}
    if isinstance(value, list):
        is_text = bool(value) and all(isinstance(item, str) for item in value)
        return "".join(value) if is_text else [_join_lines(item) for item in value]
    return value


def _hash_file(path: Path) -> str | None:
    """Return the hash of a regular file, or None for anything else. A symlink or folder must be the learner's own,
    because this module copies only regular files.
    """
    return None if path.is_symlink() or not path.is_file() else _hash_content(path.name, path.read_bytes())


def _write_file(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(path, content, mode=0o644, fsync=True)

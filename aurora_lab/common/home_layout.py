"""Tells the lab's files from the user's. A home can be any folder, so the two may share one, at any depth.

A file is the lab's if it is at one of the paths below in a folder where a region has run, or if its content says so.
A folder is the lab's as a whole only if its name is one that the lab generates, such as a resource id. Everything else
is the user's, so a path that is missing here is left behind, and never lost.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

type Rule = Layout | bytes | None
"""A folder's layout, a pattern for the start of a file's content, or None if the name is enough."""
type Layout = Mapping[str, Rule]
"""Rules by a pattern for the entry's name."""

LOCK_FILE = "region.lock"
STATE_FILE = "region.sqlite3"
RESOURCE_FOLDER = re.compile(r"\.?(cluster|db|dsql|snapshot)-[a-z0-9]{26}([.-].+)?")
"""The folder of a database, a backup or a snapshot. A suffix marks one that is being created or removed."""
TEMPORARY_FILE = r"\.aurora-lab-[0-9a-f]{12}"
LAUNCHER = rb"#!/bin/sh\n# (Written by|A launcher of) aurora-lab\."
REGION_NAME = r"[a-z]{2}(-[a-z]+)+-\d"
OVERWRITTEN_AT_START = (
    STATE_FILE,
    "region.history",
    "region.json",
    "region.log",
    "region.runtime",
    "region.stderr",
    "aws-config",
    "certificates/ca.key",
    "certificates/global-bundle.pem",
    "certificates/server.crt",
    "certificates/server.key",
)

TEMPLATES: Layout = {r"(mysql-)?[\d.]+-[0-9a-f]{12}(\..+)?|(\.mysql)?\.lock": None}
_RESOURCES: Layout = {RESOURCE_FOLDER.pattern: None}
_REGION_DATA: Layout = {
    "clusters": _RESOURCES,
    "s3": {r"(db-|dsql-)?(backups|restores|snapshots)|migrations": _RESOURCES},
}
DATA: Layout = {
    **_REGION_DATA,
    "regions": {REGION_NAME: _REGION_DATA},
    "template": TEMPLATES,
    "savepoints": {r"\d\d": {r"chunks|inactive|planes\.json|\d{19}\.(json|files)": None}},
}
_REGION: Layout = {
    r"region\.(((v1\.)?sqlite3|history)(-wal|-shm|-journal)?|json|lock|log(\.\d+)?|stderr|notices|runtime)": None,
    r"region\.objects": {r"\d{16}|part-[0-9a-f-]{36}": None},
    "certificates": {r"ca\.key|(global|node)-bundle\.pem|server\.(crt|key)|checked\.json": None},
}
_RECOGNIZED_BY_CONTENT: Layout = {
    r"progress\.txt": rb"(\xef\xbb\xbf)?# What you have solved in aurora-lab\.",
    r"cli\.log": rb"\d{4}-\d\d-\d\dT[\d:]+Z\nTraceback",
}
_IPYTHON: Layout = {
    "profile_default": {
        r"history\.sqlite(-journal)?": None,
        "db|log|pid|security": {},
        "startup": {"README": None},
    }
}
HOME: Layout = {
    **_REGION,
    **_RECOGNIZED_BY_CONTENT,
    r"aws-config|update\.lock": None,
    "data": DATA,
    "regions": {REGION_NAME: _REGION},
    "programs": {
        r"aws|psql|mysql|mysqldump|tofu|terraform": LAUNCHER,
        r"terminal\.tfrc": None,
        r"versions\.json": rb'\{"/',
    },
    "terraform": {r"tofu|terraform": LAUNCHER, r"lab\.tfrc": None},
    "course": {
        r"(lesson|runs)-\d\d(\.[\d-]+)?\.(json|lock)|(graded|night|replay)\.json|checker\.log|checkpoint\.txt": None,
        "ipython": _IPYTHON,
        "console-calls": {r"[0-9a-f]{32}\.json": None},
    },
    "jupyter": {
        r"jupyter\.log": None,
        "token": rb"[0-9a-f]{48}\Z",
        "config": {
            "labconfig": {r"(page_config|default_setting_overrides)\.json": None},
            "custom": {r"custom\.css": None},
            "migrated": None,
        },
        "data": {"labextensions": {"aurora-lab": None}, r"nbsignatures\.db|notebook_secret": None},
        "runtime": {r"jpserver-\d+.*|kernel-[0-9a-f-]+\.json|jupyter_cookie_secret": None},
        "settings": {"@jupyterlab": None},
        "layouts": {r".+\.jupyterlab-workspace": None},
        "ipython": _IPYTHON,
        "shells": {r"bashrc|\.zshenv|\.zshrc": None},
    },
}


@dataclass(slots=True)
class Inventory:
    """A folder's content, split into the lab's entries and the user's."""

    own: list[Path] = field(default_factory=list)
    """The lab's files and whole folders."""
    others: list[Path] = field(default_factory=list)
    folders: list[Path] = field(default_factory=list)
    """The folders that were searched, innermost first."""

    def remove_empty_folders(self) -> None:
        for folder in self.folders:
            with suppress(OSError):  # It holds the user's files, or is a link or a mount point.
                folder.rmdir()


def is_home(folder: Path) -> bool:
    """Return whether a region was ever started in the folder. Its state file may be damaged."""
    with suppress(OSError):
        if (folder / LOCK_FILE).stat().st_size == 0:
            return True
    return _content_matches(
        folder / STATE_FILE, rb"(?s)SQLite format 3\0.*CREATE TABLE resource \(\s+kind TEXT"
    )


def find_conflicts(folder: Path) -> list[Path]:
    """Return the user's files that a region's first start in the folder would overwrite."""
    paths = [] if is_home(folder) else [folder / name for name in OVERWRITTEN_AT_START]
    return [path for path in paths if path.exists() and path.stat().st_size]


def inspect_home(folder: Path) -> Inventory:
    return inspect_folder(folder, HOME if is_home(folder) else _RECOGNIZED_BY_CONTENT)


def inspect_folder(folder: Path, layout: Layout) -> Inventory:
    inventory = Inventory()
    _search(folder, layout, inventory)
    return inventory


def is_launcher(path: Path) -> bool:
    return _content_matches(path, LAUNCHER)


def list_resource_folders(parent: Path) -> Iterator[Path]:
    return (path for path in parent.glob("*") if RESOURCE_FOLDER.fullmatch(path.name))


def _search(folder: Path, layout: Layout, inventory: Inventory) -> None:
    try:
        entries = sorted(folder.iterdir())
    except OSError:
        return
    rules: Layout = {TEMPORARY_FILE: None, **layout}
    for entry in entries:
        pattern = next((pattern for pattern in rules if re.fullmatch(pattern, entry.name)), None)
        if pattern is None:
            inventory.others.append(entry)
        elif (rule := rules[pattern]) is None or (isinstance(rule, bytes) and _content_matches(entry, rule)):
            inventory.own.append(entry)
        elif isinstance(rule, Mapping) and entry.is_dir():
            _search(entry, rule, inventory)
        else:
            inventory.others.append(entry)
    inventory.folders.append(folder)


def _content_matches(path: Path, pattern: bytes) -> bool:
    with suppress(OSError):
        if path.is_file():
            with path.open("rb") as file:
                return re.match(pattern, file.read(4096)) is not None
    return False

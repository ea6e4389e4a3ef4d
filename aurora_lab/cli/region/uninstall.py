"""`aurora-lab uninstall`: lists what the lab has stored on this machine, and removes it."""

import glob
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import click
import platformdirs
import psutil

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import home_option, yes_option
from aurora_lab.cli.sanitize import escape_controls
from aurora_lab.common.home import Home
from aurora_lab.common.home_layout import (
    DATA,
    LOCK_FILE,
    TEMPLATES,
    Inventory,
    Layout,
    inspect_folder,
    inspect_home,
    is_home,
)
from aurora_lab.course.real_aws.ledger import format_reminders, ledger_dir, load_deployments
from aurora_lab.course.workspace import default_workspace
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.orphans import stop_orphans
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.emulator.runtime import package_cache

RESET_SUFFIX = re.compile(r"\.\d{4}-\d\d-\d\d-\d{6}(-\d+)?")
"""What `aurora-lab reset` appends to the name of a folder that it moves aside."""


DOWNLOADS: Layout = {
    "packages": {
        r"\.?(postgresql|postgis|mysql|opentofu|terraform-provider|ziglang|aurora)\b.*|\.missed": None,
        r"\.?configurable-http-proxy\b.*": None,
    },
    "postgresql": {r"\.?[\d.]+-[0-9a-f]{8}.*": None},
    "templates": {**TEMPLATES, "authority": None},
    r"templates\.lock": None,
    "release-homes": {r"[0-9a-f]+(-[0-9a-f]+\.tar\.(gz|new)|\.lock)": None},
    r"\.?locales-[0-9a-f]+(\..+)?|(passwd|group)-\d+": None,
}
PLUGIN_ENVIRONMENTS: Layout = {r"[0-9a-f]{12}|lock": None}
AWS_RECORDS: Layout = {r"lesson-\d\d-[0-9a-f]+\.json": None}
MAX_NAMED = 12


@dataclass(frozen=True, slots=True)
class StoredData:
    description: str
    folder: Path
    inventory: Inventory


@click.command("uninstall")
@yes_option
@home_option
def uninstall_command(yes: bool) -> None:
    """List what the lab has stored on this machine, and remove it after asking.

    That is the region with its clusters and your progress, and the downloaded database engines. Your notebooks and
    other files are never removed, even if they share a folder with these, and neither is the program.
    """
    home = context.get_home()
    stored = _find_stored_data(home)
    for item in stored:
        click.echo(f"{_size(item) / 1e6:8,.0f} MB  {item.folder}  ({item.description})")
        if others := item.inventory.others:
            click.echo(f"{'':13}Kept, because the lab didn't make them: {_format_names(others, item.folder)}")
    for note in _describe_kept():
        click.echo(note)
    if not stored:
        click.echo("There is nothing to remove.")
        return
    context.confirm("Stop the region, and remove these for good?", "This would remove these for good.", yes)
    if is_home(home.folder):
        client.stop_region(home)
        stop_orphans(home)
    # Stopping the region changes its files.
    stored = _find_stored_data(home)
    _require_unused(stored)
    for item in stored:
        # Remove the lock file last, so that a half-removed home is still recognized as a home.
        for entry in sorted(item.inventory.own, key=lambda entry: entry.name == LOCK_FILE):
            _remove(entry)
        item.inventory.remove_empty_folders()
    click.echo("Removed. To remove the program, delete your clone, or run `uv tool uninstall aurora-lab`.")


def _find_stored_data(home: Home) -> list[StoredData]:
    stored = [
        StoredData("the region, its clusters and your progress", home.folder, inspect_home(home.folder))
    ]
    for backup in _list_backups(home.folder):
        stored.append(StoredData("left by `aurora-lab reset`", backup, inspect_home(backup)))
    places = []
    for folder in home.data_locations[1:]:
        places.append(("the clusters' files", folder, DATA))
        places += [("left by `aurora-lab reset`", backup, DATA) for backup in _list_backups(folder)]
    places.append(("database engines and other downloads", package_cache.cache_folder(), DOWNLOADS))
    plugin_cache = platformdirs.user_cache_path("pytest-aurora")
    places.append(("the region that pytest-aurora installed", plugin_cache, PLUGIN_ENVIRONMENTS))
    if not load_deployments():
        places.append(("records of the optional AWS cells", ledger_dir(), AWS_RECORDS))
    stored += [StoredData(text, folder, inspect_folder(folder, layout)) for text, folder, layout in places]
    stored = [item for item in stored if item.inventory.own]
    for item in stored:  # Root's cache folder also holds its default home.
        item.inventory.others[:] = [
            path
            for path in item.inventory.others
            if not any(other.folder.is_relative_to(path) for other in stored)
        ]
    return stored


def _list_backups(folder: Path) -> list[Path]:
    return sorted(
        other
        for other in folder.parent.glob(f"{glob.escape(folder.name)}.*")
        if RESET_SUFFIX.fullmatch(other.name.removeprefix(folder.name))
    )


def _format_names(paths: Sequence[Path], folder: Path) -> str:
    names = [escape_controls(str(path.relative_to(folder))) for path in paths[:MAX_NAMED]]
    more = f", and {len(paths) - MAX_NAMED} more" if len(paths) > MAX_NAMED else ""
    return ", ".join(names) + more


def _describe_kept() -> Iterator[str]:
    if (workspace := default_workspace()).exists():
        yield f"Your notebooks in {workspace} are kept."
    yield from format_reminders()
    with suppress(OSError, hosts_file.MarkerError):
        if hosts_file.remove_lab_block(text := hosts_file.read_hosts(hosts_file.HOSTS_PATH)) != text:
            yield f"{hosts_file.HOSTS_PATH} has the lab's entries. To remove them, run `aurora-lab hosts --remove`."


def _require_unused(stored: Sequence[StoredData]) -> None:
    entries = [entry.resolve() for item in stored for entry in item.inventory.own if not entry.is_symlink()]
    for process in psutil.process_iter(["exe"]):
        if (program := process.info["exe"]) and any(map(Path(program).is_relative_to, entries)):
            raise CommandError(
                f"Process {process.pid} is still running {program}, so nothing was removed. Close it, or stop its "
                "region with `aurora-lab stop --home FOLDER`."
            )


def _size(item: StoredData) -> int:
    """Return the bytes on disk. Snapshots consist of hard links, which count once."""
    sizes = {}
    for entry in item.inventory.own:
        inside = () if entry.is_symlink() else os.walk(entry)
        for path in (entry, *(Path(folder, name) for folder, _, names in inside for name in names)):
            with suppress(OSError):
                info = path.lstat()
                sizes[info.st_ino] = info.st_blocks * 512
    return sum(sizes.values())


def _remove(path: Path) -> None:
    """Remove a file or a tree, except for any notebook in it. Raise CommandError."""
    try:
        if path.is_symlink() or not path.is_dir():
            if path.suffix != ".ipynb":
                path.unlink(missing_ok=True)
            return
        for entry in list(path.iterdir()):
            _remove(entry)
        if not any(path.iterdir()):
            path.rmdir()
    except OSError as error:
        raise CommandError(
            f"{path} can't be removed ({error.strerror}). Remove it yourself, and run this command again."
        ) from error

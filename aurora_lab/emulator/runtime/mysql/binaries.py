"""Finds MySQL's programs for a version of Aurora MySQL, or gets them from conda-forge when a server first starts.

In this order: the folder in $AURORA_LAB_MYSQL_BIN, unless its MySQL is too old for the version; the lab's own,
conda-forge, and the system's `mysqld`. New clusters get the version that the folder has, unless one is named.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from hashlib import sha256
from pathlib import Path

from filelock import FileLock

from aurora_lab.emulator.runtime import building, owned
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import Binaries
from aurora_lab.emulator.runtime.mysql.libraries import compiled
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT, SERVERS, major, number, own_version

CRASHED = "crashed"
"""The file that the plugin leaves in the data directory when ALTER SYSTEM CRASH ends a server."""
VARIABLE = "AURORA_LAB_MYSQL_BIN"
PROGRAMS = ("mysqld", "mysql", "mysqldump", "mysqlbinlog", "mysql_tzinfo_to_sql")
"""What is kept of conda-forge's package: its others take 75 MB."""
_PLUGINS = (
    "../lib/plugin",
    "../lib/mysql/plugin",
    "../lib64/mysql/plugin",
    "../lib/x86_64-linux-gnu/mysql/plugin",
)
"""Where builds of MySQL have their plugins, beside the folder of `mysqld`."""
_SURPLUS = (
    *(
        "include",
        "sbin",
        "etc",
        "conda-meta",
        "lib/*.a",
        "lib/cmake",
        "lib/pkgconfig",
        "lib/icu",
        "lib/plugin/*example*",
    ),
    *("share/doc", "share/info", "share/man", "share/icu", "share/terminfo", "share/aclocal", "man", "docs"),
    *(
        "lib/libgomp.*",
        "lib/libitm.*",
        "lib/libquadmath.*",
        "lib/libprotoc.*",
        "lib/libasan.*",
        "lib/libtsan.*",
    ),
)


@dataclass(frozen=True, slots=True)
class MySqlBinaries(Binaries):
    """MySQL's programs that run on this machine."""

    def path(self, tool: str) -> Path:
        """The path of a program. Systems have `mysqld` in /usr/sbin, and the others in /usr/bin."""
        for folder in (self.folder, self.folder.parent / "bin"):
            if (found := folder / tool).is_file():
                return found
        raise RuntimeUnavailableError(
            f"{self.source}: {self.folder} has no {tool}, which comes with MySQL's client programs"
        )


def binaries_of(version: str) -> Binaries:
    """The programs for a version of Aurora MySQL; they are fetched now if needed. Raises RuntimeUnavailableError."""
    reasons = []
    if own := given():
        if number(major(own.version)) >= number(major(version)):
            return own
        reasons.append(f"{own.source} has MySQL {own.version}")
    try:
        return _usable(_fetched(version) / "bin", "conda-forge")
    except RuntimeUnavailableError as error:
        reasons.append(str(error))
    for folder in _of_the_system():
        with suppress(RuntimeUnavailableError):
            found = _usable(folder, str(folder))
            if major(found.version) == major(version):
                return found
            reasons.append(f"{folder} has MySQL {found.version}")
    raise RuntimeUnavailableError(
        f"Aurora MySQL needs MySQL {major(version)}, which isn't on this machine ({'; '.join(reasons)}). "
        f"{building.advice()}, or install one and set {VARIABLE} to the folder of `mysqld`."
    )


def given() -> Binaries | None:
    """The programs in $AURORA_LAB_MYSQL_BIN, if it is set. Raises RuntimeUnavailableError."""
    folder = os.environ.get(VARIABLE)
    return _usable(Path(folder).expanduser().absolute(), f"${VARIABLE}") if folder else None


def default_version() -> str:
    """The version of a cluster for which nobody names one."""
    with suppress(RuntimeUnavailableError):
        if own := given():
            return next(
                (each for each in reversed(tuple(SERVERS)) if major(each) == major(own.version)), DEFAULT
            )
    return DEFAULT


def plugins(binaries: Binaries) -> Path:
    """A folder with the plugins that a server of the lab loads, because MySQL looks for all of them in one folder.

    Raises RuntimeUnavailableError.
    """
    from aurora_lab.emulator.runtime.mysql.local_build import local_plugin  # noqa: PLC0415 - not at the region's start

    aurora = compiled("aurora") or local_plugin(building.own_folder() / "packages")
    own = [library for library in (aurora, compiled("neighbours")) if library is not None]
    clone = next(
        (file for place in _PLUGINS if (file := binaries.folder / place / "mysql_clone.so").is_file()), None
    )
    if clone is None:
        raise RuntimeUnavailableError(f"the MySQL in {binaries.folder} has no plugin mysql_clone.so")
    ingredients = [str(clone.resolve()).encode(), *(library.read_bytes() for library in own)]
    digest = sha256(b"\0".join(ingredients)).hexdigest()[:12]
    target = building.own_folder() / "packages" / f"mysql-plugins-{digest}"
    if not target.is_dir():
        making = owned.unfinished(target)
        making.mkdir(parents=True)
        for library in own:
            shutil.copyfile(library, making / f"{library.name.partition('-')[0]}.so")
        shutil.copyfile(clone, making / clone.name)
        building.open_to_all(making)
        with suppress(OSError):  # another process was faster
            making.rename(target)
        shutil.rmtree(making, ignore_errors=True)
    return target


def is_here(version: str) -> bool:
    """Whether a cluster of this version needs no download."""
    return bool(os.environ.get(VARIABLE)) or _place(version).is_dir()


def _place(version: str) -> Path:
    """Where a version is, or else where it is fetched to. All users share what root has fetched, as in an image."""
    own, shared = (_place_in(folder, version) for folder in (building.own_folder(), building.SHARED))
    return shared if not own.is_dir() and os.access(shared, os.R_OK | os.X_OK) else own


def _place_in(folder: Path, version: str) -> Path:
    # conda's packages have the path of their folder written into them.
    return (
        folder
        / "packages"
        / f"mysql-{SERVERS.get(version, own_version(version))}-{sha256(os.fsencode(folder)).hexdigest()[:6]}"
    )


def _fetched(version: str) -> Path:
    """The folder with a version's `bin` and `lib` from conda-forge. Raises RuntimeUnavailableError."""
    target, server = _place(version), SERVERS.get(version, own_version(version))
    if target.is_dir():
        return target
    try:
        for folder in (target.parent.parent, target.parent):
            folder.mkdir(mode=0o755, parents=True, exist_ok=True)
            folder.chmod(0o755)
        with FileLock(target.with_name(f".{target.name}.lock")):  # another process may be fetching it
            if target.is_dir():
                return target
            building.remove_unfinished(target)
            making = owned.unfinished(target)
            making.mkdir()
            try:
                building.install((f"mysql-server {server}.*", f"mysql-client {server}.*"), making, target)
                tree = making / "tree"
                _slim(tree)
                building.open_to_all(tree)
                tree.rename(target)
            finally:
                shutil.rmtree(making, ignore_errors=True)
            return target
    except OSError as error:
        raise RuntimeUnavailableError(f"MySQL {server} could not be put into {target} ({error})") from error


def _slim(tree: Path) -> None:
    for path in [path for pattern in _SURPLUS for path in tree.glob(pattern)]:
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
    for program in (tree / "bin").iterdir():
        if program.name not in PROGRAMS:
            program.unlink()


def _of_the_system() -> Iterator[Path]:
    """Folders that may have a `mysqld` of the system."""
    found = shutil.which("mysqld", path=f"{os.environ.get('PATH', '')}:/usr/sbin:/usr/local/sbin")
    if found:
        yield Path(found).resolve().parent
    for folder in ("/opt/homebrew/opt", "/usr/local/opt"):
        yield from sorted(Path(folder).glob("mysql*/bin"))


@cache
def _usable(folder: Path, source: str) -> Binaries:
    """The programs in a folder. Raises RuntimeUnavailableError."""
    program = folder / "mysqld"
    try:
        done = subprocess.run(
            [str(program), "--no-defaults", "--version"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=20,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise RuntimeUnavailableError(f"{source}: mysqld does not run here ({error})") from error
    found = re.search(r"Ver (\d+\.\d+\.\d+)", done.stdout)
    if done.returncode or found is None or "MariaDB" in done.stdout:
        said = (done.stderr or done.stdout).strip().splitlines()[-1:] or ["it says nothing"]
        raise RuntimeUnavailableError(
            f"{source}: {program} is no MySQL server that runs here ({said[0][:200]})"
        )
    usable = MySqlBinaries(folder, found[1], source, {})
    usable.path("mysql_tzinfo_to_sql")  # without it, no cluster can be made
    return usable


def main() -> int:
    """Fetch MySQL now: for an image, or a place without a network."""
    try:
        sys.stdout.write(f"MySQL {binaries_of(default_version()).version} is here\n")
    except RuntimeUnavailableError as error:
        sys.stdout.write(f"{error}\n")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

"""Finds the MySQL binaries for a version of Aurora MySQL, and downloads them on first use.

The search order is $AURORA_LAB_MYSQL_BIN (unless its MySQL is too old), the lab's cache, conda-forge, and the
system's `mysqld`. If that variable is set, new clusters default to the version in its folder.
"""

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

from aurora_lab.emulator.runtime import ownership, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import Binaries
from aurora_lab.emulator.runtime.downloads import NoBuildError
from aurora_lab.emulator.runtime.mysql.libraries import find_compiled_library
from aurora_lab.emulator.runtime.mysql.versions import (
    DEFAULT_VERSION,
    MYSQL_VERSIONS,
    major_version,
    parse_version,
    server_version,
)
lazy from aurora_lab.emulator.runtime import installer
lazy from aurora_lab.emulator.runtime.mysql.local_build import ensure_local_plugin

CRASH_MARKER = "crashed"
"""The file that the plugin leaves in the data directory when ALTER SYSTEM CRASH ends a server."""
BIN_VARIABLE = "AURORA_LAB_MYSQL_BIN"
PROGRAMS = ("mysqld", "mysql", "mysqldump", "mysqlbinlog", "mysql_tzinfo_to_sql")
"""The programs that are kept from conda-forge's package. The others take 75 MB."""
_PLUGIN_FOLDERS = (
    "../lib/plugin",
    "../lib/mysql/plugin",
    "../lib64/mysql/plugin",
    "../lib/x86_64-linux-gnu/mysql/plugin",
)
"""The plugin folders of various MySQL builds, relative to the folder of `mysqld`."""
_UNUSED_FILES = (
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
    """MySQL binaries that run on this machine."""

    def path(self, tool: str) -> Path:
        """Return the path of a program. Systems have `mysqld` in /usr/sbin, and the others in /usr/bin."""
        for folder in (self.folder, self.folder.parent / "bin"):
            if (file := folder / tool).is_file():
                return file
        raise RuntimeUnavailableError(
            f"{self.source}: {self.folder} has no {tool}, which comes with MySQL's client programs"
        )


def ensure_mysql_binaries(version: str) -> Binaries:
    """Return the binaries for a version of Aurora MySQL, downloading them if needed.

    Raises RuntimeUnavailableError.
    """
    reasons = []
    if configured := configured_binaries():
        if parse_version(major_version(configured.version)) >= parse_version(major_version(version)):
            return configured
        reasons.append(f"{configured.source} has MySQL {configured.version}")
    try:
        return _probe_binaries(_ensure_downloaded(version) / "bin", "conda-forge")
    except RuntimeUnavailableError as error:
        reasons.append(str(error))
        has_build = not isinstance(error, NoBuildError)
        advice = installer.download_advice(error) if has_build else "Use another version or system"
    for folder in _system_folders():
        with suppress(RuntimeUnavailableError):
            binaries = _probe_binaries(folder, str(folder))
            if major_version(binaries.version) == major_version(version):
                return binaries
            reasons.append(f"{folder} has MySQL {binaries.version}")
    raise (RuntimeUnavailableError if has_build else NoBuildError)(
        f"Aurora MySQL needs MySQL {major_version(version)}, which isn't on this machine ({'; '.join(reasons)}). "
        f"{advice}, or install MySQL and set {BIN_VARIABLE} to the folder with `mysqld`."
    )


def configured_binaries() -> Binaries | None:
    """Return the binaries in $AURORA_LAB_MYSQL_BIN, if it is set. Raises RuntimeUnavailableError."""
    folder = os.environ.get(BIN_VARIABLE)
    return _probe_binaries(Path(folder).expanduser().absolute(), f"${BIN_VARIABLE}") if folder else None


def default_version() -> str:
    """Return the engine version for a cluster that doesn't specify one."""
    with suppress(RuntimeUnavailableError):
        if configured := configured_binaries():
            for version in reversed(tuple(MYSQL_VERSIONS)):
                if major_version(version) == major_version(configured.version):
                    return version
    return DEFAULT_VERSION


def ensure_plugin_folder(binaries: Binaries) -> Path:
    """Return a folder with all plugins that the lab's servers load, because MySQL has only one plugin folder.

    Raises RuntimeUnavailableError.
    """
    aurora = find_compiled_library("aurora") or ensure_local_plugin(package_cache.packages_folder())
    libraries = [aurora] if aurora else []
    clone = next(
        (
            file
            for folder in _PLUGIN_FOLDERS
            if (file := binaries.folder / folder / "mysql_clone.so").is_file()
        ),
        None,
    )
    if clone is None:
        raise RuntimeUnavailableError(f"the MySQL in {binaries.folder} is missing the plugin mysql_clone.so")
    inputs = [str(clone.resolve()).encode(), *(library.read_bytes() for library in libraries)]
    digest = sha256(b"\0".join(inputs)).hexdigest()[:12]
    target = package_cache.packages_folder() / f"mysql-plugins-{digest}"
    if not target.is_dir():
        staging = ownership.staging_path(target)
        staging.mkdir(parents=True)
        for library in libraries:
            shutil.copyfile(library, staging / f"{library.name.partition('-')[0]}.so")
        shutil.copyfile(clone, staging / clone.name)
        package_cache.make_world_readable(staging)
        with suppress(OSError):  # another process created it first
            staging.rename(target)
        shutil.rmtree(staging, ignore_errors=True)
    return target


def is_installed(version: str) -> bool:
    """Whether a cluster of this version can start without a download."""
    return bool(os.environ.get(BIN_VARIABLE)) or _install_path(version).is_dir()


def _install_path(version: str) -> Path:
    """Return where a version is, or will be, installed. Root's downloads are shared, as in a container image."""
    private, shared = (
        package_cache.install_path(folder, f"mysql-{server_version(version)}")
        for folder in (package_cache.cache_folder(), package_cache.SHARED_CACHE)
    )
    return shared if not private.is_dir() and os.access(shared, os.R_OK | os.X_OK) else private


def _ensure_downloaded(version: str) -> Path:
    """Return the folder with a version's `bin` and `lib` from conda-forge. Raises RuntimeUnavailableError."""
    target = _install_path(version)
    mysql_version = server_version(version)
    if target.is_dir():
        return target
    try:
        with package_cache.install_lock(target):
            if target.is_dir():
                return target
            with package_cache.staging_folder(target) as staging:
                packages = (f"mysql-server {mysql_version}.*", f"mysql-client {mysql_version}.*")
                package_cache.install_conda_packages(packages, staging, target)
                tree = staging / "tree"
                _remove_unused_files(tree)
                package_cache.make_world_readable(tree)
                tree.rename(target)
            return target
    except OSError as error:
        raise RuntimeUnavailableError(
            f"MySQL {mysql_version} could not be installed in {target} ({error})"
        ) from error


def _remove_unused_files(tree: Path) -> None:
    package_cache.remove_matching(tree, _UNUSED_FILES)
    for program in (tree / "bin").iterdir():
        if program.name not in PROGRAMS:
            program.unlink()


def _system_folders() -> Iterator[Path]:
    """Yield the folders that may hold a `mysqld` of the system."""
    program = shutil.which("mysqld", path=f"{os.environ.get('PATH', '')}:/usr/sbin:/usr/local/sbin")
    if program:
        yield Path(program).resolve().parent
    for folder in ("/opt/homebrew/opt", "/usr/local/opt"):
        yield from sorted(Path(folder).glob("mysql*/bin"))


@cache
def _probe_binaries(folder: Path, source: str) -> Binaries:
    """Return the binaries in `folder` if they work. Raises RuntimeUnavailableError."""
    program = folder / "mysqld"
    try:
        result = subprocess.run(
            [str(program), "--no-defaults", "--version"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=20,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise RuntimeUnavailableError(f"{source}: mysqld can't run on this machine ({error})") from error
    match = re.search(r"Ver (\d+\.\d+\.\d+)", result.stdout)
    if result.returncode or match is None or "MariaDB" in result.stdout:
        last_lines = (result.stderr or result.stdout).strip().splitlines()[-1:] or ["no output"]
        raise RuntimeUnavailableError(
            f"{source}: {program} is not a working MySQL server ({last_lines[0][:200]})"
        )
    binaries = MySqlBinaries(folder, match[1], source, {})
    binaries.path("mysql_tzinfo_to_sql")  # required to create a cluster
    return binaries


def main() -> int:
    """Download MySQL ahead of time, for a container image or for offline use."""
    try:
        sys.stdout.write(f"MySQL {ensure_mysql_binaries(default_version()).version} is here\n")
    except RuntimeUnavailableError as error:
        sys.stdout.write(f"{error}\n")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

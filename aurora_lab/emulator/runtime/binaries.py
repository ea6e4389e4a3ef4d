"""Finds PostgreSQL binaries in a folder that the user names, in the lab's cache, or on the system."""

import contextlib
import functools
import hashlib
import os
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.runtime import package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import DownloadInterruptedError
from aurora_lab.emulator.runtime.extensions import patch_extensions, patch_fingerprint
lazy from aurora_lab.emulator.runtime import installer

BIN_VARIABLE = "AURORA_LAB_PG_BIN"
CLIENT_BIN_VARIABLE = "AURORA_LAB_CLIENT_BIN"
"""Tells a sandboxed kernel where psql is. It can neither see the cache nor download anything."""
MIN_MAJOR_VERSION = 15
"""The oldest major version that the cluster's settings and functions are written for."""
DEFAULT_VERSIONS = ("17.10", "17.11")
"""The default version, and its fallback if that can't be downloaded."""
REQUIRED_TOOLS = ("postgres", "initdb", "pg_basebackup", "pg_rewind", "psql")
_FINGERPRINT_FOLDERS = ("bin", "lib")


@dataclass(frozen=True, slots=True)
class Binaries:
    """PostgreSQL binaries that run on this machine."""

    folder: Path
    """The folder that holds `postgres`, `initdb`, `psql` and the others."""
    version: str
    """Such as `17.10`."""
    source: str
    """Where the binaries come from, for messages."""
    environment: Environment
    """The environment variables that the binaries need to find their libraries."""

    @property
    def major(self) -> int:
        return int(re.split(r"\D", self.version)[0])

    def path(self, tool: str) -> Path:
        """Return the path of a tool, given its bare name. Raises RuntimeUnavailableError."""
        file = self.folder / tool
        if os.sep in tool or not file.is_file():
            raise RuntimeUnavailableError(f"there is no PostgreSQL tool {tool!r} in {self.folder}")
        return file


@dataclass(frozen=True, slots=True)
class BinariesCandidate:
    """A folder of PostgreSQL binaries that may or may not run on this machine."""

    folder: Path
    source: str
    environment: Environment
    is_downloaded: bool = False
    """Downloaded binaries are copied before they are used."""


def patched_copies_folder() -> Path:
    """Return the folder with the lab's patched copies of PostgreSQL."""
    return package_cache.cache_folder() / "postgresql"


def find_binaries() -> Binaries:
    """Return the first working PostgreSQL from $AURORA_LAB_PG_BIN, the lab's cache, or the system.

    The default version is downloaded if it is missing, and copied once so that Aurora's extensions can be added.
    Raises RuntimeUnavailableError, whose message lists every source that was tried.
    """
    errors = []
    reasons = []
    for source, load in _binary_sources():
        try:
            return load()
        except RuntimeUnavailableError as error:
            errors.append(error)
            reasons.append(f"{source}: {error}")
    brew = "; on a macOS older than 15 run `brew install postgresql@17`" if sys.platform == "darwin" else ""
    raise RuntimeUnavailableError(
        f"No usable PostgreSQL {MIN_MAJOR_VERSION} or newer on this machine ({'; '.join(reasons)}). "
        f"{installer.download_advice(*errors)}{brew}, or set {BIN_VARIABLE} to the folder that contains `postgres`."
    )


def _binary_sources() -> Iterator[tuple[str, Callable[[], Binaries]]]:
    """Yield the name and loader of each source of binaries, in order of preference."""
    if folder := os.environ.get(BIN_VARIABLE):
        source = f"${BIN_VARIABLE}"
        yield (
            source,
            partial(prepare_binaries, BinariesCandidate(Path(folder).expanduser().absolute(), source, {})),
        )
        return
    download = "the lab's own", default_binaries
    # Without a network, a download takes seconds to fail. After a recent failure, try the system's binaries first.
    download_first = not package_cache.has_recent_download_failure()
    if download_first:
        yield download
    for candidate in system_candidates():
        yield candidate.source, partial(prepare_binaries, candidate)
    if not download_first:
        yield download


def default_binaries() -> Binaries:
    """Return the binaries of the default version, or of its fallback.

    If neither is available, raises the first RuntimeUnavailableError.
    """
    versions = [version for version in DEFAULT_VERSIONS if version in package_cache.POSTGRES_SOURCES]
    downloaded = [version for version in versions if package_cache.find_cached_postgres(version)]
    errors = []
    for version in downloaded or versions:
        try:
            return ensure_downloaded_binaries(version)
        except RuntimeUnavailableError as error:
            errors.append(error)
            if isinstance(error, DownloadInterruptedError):
                break
    package_cache.record_download_failure()
    raise errors[0]


def ensure_downloaded_binaries(version: str) -> Binaries:
    """Return the binaries of a version, downloading them if needed. Raises RuntimeUnavailableError."""
    tree = package_cache.ensure_postgres(version)
    # In some builds, the modules have no rpath to their libraries.
    has_rpath = all(
        b"$ORIGIN" in module.read_bytes() for module in (tree / "lib").rglob("libpqwalreceiver.so")
    )
    environment = {} if has_rpath else {"LD_LIBRARY_PATH": str(tree / "lib")}
    return prepare_binaries(BinariesCandidate(tree / "bin", str(tree), environment, is_downloaded=True))


def prepare_binaries(candidate: BinariesCandidate) -> Binaries:
    """Validate a candidate, and make it accessible to the server user. Raises RuntimeUnavailableError."""
    version = _probe_version(candidate)
    if not candidate.is_downloaded:  # downloaded binaries are checked just once, in `_ensure_accessible`
        _require_tls(candidate)
    binaries = Binaries(candidate.folder, version, candidate.source, candidate.environment)
    return (
        _ensure_accessible(binaries, candidate) if os.geteuid() == 0 or candidate.is_downloaded else binaries
    )


def client_bin_folder() -> Path:
    """Return the folder with psql and pgbench, for a learner's PATH. Raises RuntimeUnavailableError."""
    return Path(os.environ.get(CLIENT_BIN_VARIABLE) or find_binaries().folder)


def system_candidates() -> Iterator[BinariesCandidate]:
    """Yield the folders that may hold a PostgreSQL of the system, newest first."""
    system = sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=_folder_major_version, reverse=True)
    homebrew = [
        folder
        for opt in ("/opt/homebrew/opt", "/usr/local/opt")  # Apple silicon, and Intel
        for folder in sorted(Path(opt).glob("postgresql@*/bin"), key=_folder_major_version, reverse=True)
    ]
    for folder in (*system, *homebrew):
        yield BinariesCandidate(folder, str(folder), {})
    if program := shutil.which("postgres"):
        yield BinariesCandidate(Path(program).resolve().parent, str(Path(program).parent), {})


def _folder_major_version(folder: Path) -> int:
    return int(re.sub(r"\D", "", folder.parent.name) or 0)


def _probe_version(candidate: BinariesCandidate) -> str:
    """Return the version that `postgres --version` prints. Raise RuntimeUnavailableError if it is unusable."""
    missing = [tool for tool in REQUIRED_TOOLS if not (candidate.folder / tool).is_file()]
    if missing:
        raise RuntimeUnavailableError(f"{', '.join(missing)} not found in {candidate.folder}")
    result = _run_postgres(candidate, "--version")
    version = parse_version_output(result.stdout)
    if result.returncode or version is None:
        last_line = (result.stderr.strip().splitlines() or ["no error output"])[-1]
        raise RuntimeUnavailableError(f"postgres can't run on this machine ({last_line})")
    if int(re.split(r"\D", version)[0]) < MIN_MAJOR_VERSION:
        raise RuntimeUnavailableError(f"PostgreSQL {version} is too old")
    return version


def _run_postgres(candidate: BinariesCandidate, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run the candidate's `postgres`. Raise RuntimeUnavailableError if it can't be run."""
    try:
        return subprocess.run(
            [str(candidate.folder / "postgres"), *arguments],
            env={"PATH": "/usr/bin:/bin", **candidate.environment},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=20,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise RuntimeUnavailableError(f"postgres can't run on this machine ({error})") from error


def _require_tls(candidate: BinariesCandidate) -> None:
    """Raise RuntimeUnavailableError if `postgres` was built without TLS, which leaves `ssl_library` empty."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "postgresql.conf").touch()  # without it, no setting is printed
        result = _run_postgres(candidate, "-C", "ssl_library", "-D", folder)
    if result.returncode == 0 and not result.stdout.strip():
        raise RuntimeUnavailableError(
            "this PostgreSQL was built without TLS, which every endpoint of the lab needs"
        )


def parse_version_output(output: str) -> str | None:
    """Return the version in the output of `postgres --version`, such as `17.10`."""
    match = re.search(r"PostgreSQL\) (\d+[\w.]*)", output)
    return match[1] if match else None


def _ensure_accessible(binaries: Binaries, candidate: BinariesCandidate) -> Binaries:
    """Return the binaries at a path that the server user can access. Raises RuntimeUnavailableError.

    Downloaded binaries are always copied. Otherwise, recreating the virtual environment that holds them could remove
    the files of a running server. A virtual environment is also often inside root's home folder, which the server user
    can't enter.
    """
    tree = binaries.folder.parent
    if not candidate.is_downloaded:
        inaccessible = [
            path for path in (binaries.folder, *binaries.folder.parents) if not path.stat().st_mode & 0o001
        ]
        if inaccessible:
            raise RuntimeUnavailableError(
                f"only root can enter {inaccessible[-1]}, and servers do not run as root: "
                "put PostgreSQL where every user can reach it"
            )
        return binaries
    name = f"{binaries.version}-{tree_fingerprint(tree)}-{patch_fingerprint(binaries.major)}"
    locations = (patched_copies_folder() / name, package_cache.SHARED_CACHE / "postgresql" / name)
    target = next(
        (location for location in locations if (location / "bin" / "postgres").is_file()), locations[0]
    )
    if not (target / "bin" / "postgres").is_file():
        _require_tls(candidate)
        try:
            _create_patched_copy(tree, target, binaries.major)
        except OSError as error:
            if os.geteuid() != 0:
                return binaries  # They work as they are, without the extensions.
            cause = str(error).splitlines()[0][:200]
            raise RuntimeUnavailableError(
                f"PostgreSQL could not be copied to {target}, where the server user can access it ({cause})"
            ) from error
    environment = dict.fromkeys(binaries.environment, str(target / "lib"))
    return Binaries(target / binaries.folder.name, binaries.version, binaries.source, environment)


def tree_fingerprint(tree: Path) -> str:
    """Return a short digest of a tree's name and of the names and sizes of its binaries and libraries.

    It differs between builds of the same version.
    """
    # Adding or removing a file changes its folder's mtime. Checking each file would take several times longer.
    walks = (os.walk(tree / subfolder) for subfolder in _FINGERPRINT_FOLDERS)
    folder_mtimes = tuple(Path(name).stat().st_mtime_ns for walk in walks for name, _, _ in walk)
    return _compute_fingerprint(tree, folder_mtimes)


@functools.cache
def _compute_fingerprint(tree: Path, _folder_mtimes: tuple[int, ...]) -> str:
    digest = hashlib.sha256(tree.name.encode())
    # Use strings, because pathlib would take a tenth of a region's startup time. They are sorted like paths, by
    # component.
    paths = [
        f"{folder}/{name}"
        for subfolder in _FINGERPRINT_FOLDERS
        for folder, _, names in os.walk(tree / subfolder)
        for name in names
    ]
    for path in sorted(paths, key=lambda path: path.split("/")):
        with contextlib.suppress(OSError):  # a dangling link
            size = os.stat(path).st_size  # noqa: PTH116
            digest.update(f"{path.removeprefix(f'{tree}/')}:{size}\n".encode())
    return digest.hexdigest()[:8]


def _create_patched_copy(tree: Path, target: Path, major: int) -> None:
    """Copy to a temporary name and then rename, so that a partial tree is never used. Keep an existing copy."""
    package_cache.create_parent_folders(target)
    temporary = target.with_name(f".{target.name}.{secrets.token_hex(4)}")
    try:
        shutil.copytree(tree, temporary, symlinks=True, copy_function=_link_or_copy)
        package_cache.make_world_readable(temporary)
        patch_extensions(temporary, major)
        try:
            temporary.rename(target)
        except OSError:
            if not (target / "bin" / "postgres").is_file():
                raise
    finally:
        shutil.rmtree(temporary, ignore_errors=True)


def _link_or_copy(source: str, target: str) -> None:
    """Hard-link binaries and libraries to save space. Copy control and SQL files, as some get patched."""
    if not source.endswith((".control", ".sql")):
        with suppress(OSError):  # another disk, or another user's file
            return os.link(source, target)
    shutil.copy2(source, target)
    return None

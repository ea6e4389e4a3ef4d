"""Finds PostgreSQL binaries: in a folder that the user names, the lab's own folder, or the system."""

from __future__ import annotations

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
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from aurora_lab.emulator.runtime import building, postgis, rdsutils
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.building import put_beside

VARIABLE = "AURORA_LAB_PG_BIN"
OLDEST = 15
"""The oldest major version that the cluster's settings and functions are written for."""
DEFAULTS = ("17.10", "17.11")
"""The version that the lab comes with, and its replacement if that can't be fetched."""
NEEDED = ("postgres", "initdb", "pg_basebackup", "pg_rewind", "psql")
_PARTS = ("bin", "lib")


@dataclass(frozen=True, slots=True)
class Binaries:
    """PostgreSQL binaries that run on this machine."""

    folder: Path
    """The folder that holds `postgres`, `initdb`, `psql` and the others."""
    version: str
    """As `17.10`."""
    source: str
    """Their origin, for messages."""
    environment: Mapping[str, str]
    """The environment variables with which they find their libraries."""

    @property
    def major(self) -> int:
        return int(re.split(r"\D", self.version)[0])

    def path(self, tool: str) -> Path:
        """The path of a tool given by its bare name. Raises RuntimeUnavailableError."""
        found = self.folder / tool
        if os.sep in tool or not found.is_file():
            raise RuntimeUnavailableError(f"there is no PostgreSQL tool {tool!r} in {self.folder}")
        return found


@dataclass(frozen=True, slots=True)
class Candidate:
    """A folder with PostgreSQL's programs, which may not run on this machine."""

    folder: Path
    source: str
    environment: Mapping[str, str]
    packaged: bool = False
    """Whether it came as a package, and is copied before it is used."""


def copies() -> Path:
    """The folder with the lab's own copies of PostgreSQL."""
    return building.own_folder() / "postgresql"


def find_binaries() -> Binaries:
    """The first working PostgreSQL of $AURORA_LAB_PG_BIN, the lab's own folder, and the system.

    The lab's own is fetched if it isn't there yet, and copied once, so that the lab can add Aurora's
    extensions to it. Raises RuntimeUnavailableError, with everything that was tried.
    """
    refused = []
    for source, get in _attempts():
        try:
            return get()
        except RuntimeUnavailableError as error:
            refused.append(f"{source}: {error}")
    raise RuntimeUnavailableError(
        f"No usable PostgreSQL {OLDEST} or newer on this machine ({'; '.join(refused)}). "
        f"{_advice()}, or set {VARIABLE} to the folder of `postgres`."
    )


def _attempts() -> Iterator[tuple[str, Callable[[], Binaries]]]:
    """The sources of binaries, in order of preference."""
    if given := os.environ.get(VARIABLE):
        source = f"${VARIABLE}"
        yield source, partial(usable, Candidate(Path(given).expanduser().absolute(), source, {}))
        return
    own = "the lab's own", default
    # Without a network, a fetch takes seconds to fail: if one failed lately, the system's own come first.
    first = not building.missed_lately()
    if first:
        yield own
    for candidate in installed():
        yield candidate.source, partial(usable, candidate)
    if not first:
        yield own


def default() -> Binaries:
    """The version that the lab comes with or, if that can't be had, its replacement.

    Raises RuntimeUnavailableError, with the reason for the first one.
    """
    wanted = [version for version in DEFAULTS if version in building.SOURCES]
    here = [version for version in wanted if building.built(version)]
    reasons = []
    for version in here or wanted:
        try:
            return packaged(version)
        except RuntimeUnavailableError as error:
            reasons.append(error)
    building.miss()
    raise reasons[0]


def packaged(version: str) -> Binaries:
    """A version from packages, fetched now if it isn't there yet. Raises RuntimeUnavailableError."""
    tree = building.build(version)
    # Some builds' modules don't find the libraries by themselves.
    alone = all(b"$ORIGIN" in module.read_bytes() for module in (tree / "lib").rglob("libpqwalreceiver.so"))
    needs = {} if alone else {"LD_LIBRARY_PATH": str(tree / "lib")}
    return usable(Candidate(tree / "bin", str(tree), needs, packaged=True))


def usable(candidate: Candidate) -> Binaries:
    """A candidate's PostgreSQL, where the servers' user can reach it. Raises RuntimeUnavailableError."""
    version = _probe(candidate)
    if not candidate.packaged:  # `_reachable` checks packages, only once
        _require_tls(candidate)
    binaries = Binaries(candidate.folder, version, candidate.source, candidate.environment)
    return _reachable(binaries, candidate) if os.geteuid() == 0 or candidate.packaged else binaries


def _advice(system: str = sys.platform) -> str:
    if system == "darwin":
        return f"{building.advice()}; on a macOS older than 15 run `brew install postgresql@17`"
    return building.advice()


def client_bin() -> Path:
    """The folder with psql and pgbench, for a learner's PATH. Raises RuntimeUnavailableError."""
    return find_binaries().folder


def installed() -> Iterator[Candidate]:
    """Folders that may have a PostgreSQL of the system, the newest first."""
    system = sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=_number, reverse=True)
    homebrew = [
        folder
        for opt in ("/opt/homebrew/opt", "/usr/local/opt")  # Apple's processors, and Intel's
        for folder in sorted(Path(opt).glob("postgresql@*/bin"), key=_number, reverse=True)
    ]
    for folder in (*system, *homebrew):
        yield Candidate(folder, str(folder), {})
    if found := shutil.which("postgres"):
        yield Candidate(Path(found).resolve().parent, str(Path(found).parent), {})


def _number(folder: Path) -> int:
    return int(re.sub(r"\D", "", folder.parent.name) or 0)


def _probe(candidate: Candidate) -> str:
    """The version that `postgres --version` prints. Raises RuntimeUnavailableError with the problem."""
    missing = [tool for tool in NEEDED if not (candidate.folder / tool).is_file()]
    if missing:
        raise RuntimeUnavailableError(f"{', '.join(missing)} not found in {candidate.folder}")
    done = _ask(candidate, "--version")
    version = version_in(done.stdout)
    if done.returncode or version is None:
        last = (done.stderr.strip().splitlines() or ["it says nothing"])[-1]
        raise RuntimeUnavailableError(f"postgres does not run here ({last})")
    if int(re.split(r"\D", version)[0]) < OLDEST:
        raise RuntimeUnavailableError(f"PostgreSQL {version} is too old")
    return version


def _ask(candidate: Candidate, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run `postgres` and return its output. Raises RuntimeUnavailableError."""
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
        raise RuntimeUnavailableError(f"postgres does not run here ({error})") from error


def _require_tls(candidate: Candidate) -> None:
    """Raise RuntimeUnavailableError if `postgres` was built without TLS: then `ssl_library` is empty."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "postgresql.conf").touch()  # without it, no setting is printed
        done = _ask(candidate, "-C", "ssl_library", "-D", folder)
    if done.returncode == 0 and not done.stdout.strip():
        raise RuntimeUnavailableError(
            "this PostgreSQL was built without TLS, which every endpoint of the lab needs"
        )


def version_in(said: str) -> str | None:
    """The version in the output of `postgres --version`, as `17.10`."""
    found = re.search(r"PostgreSQL\) (\d+[\w.]*)", said)
    return found[1] if found else None


def _reachable(binaries: Binaries, candidate: Candidate) -> Binaries:
    """The same binaries, where the servers' user can reach them. Raises RuntimeUnavailableError.

    Binaries from packages are always copied: a new environment must not remove the files of a running server,
    and it is often in root's own home.
    """
    tree = binaries.folder.parent
    if not candidate.packaged:
        closed = [
            path for path in (binaries.folder, *binaries.folder.parents) if not path.stat().st_mode & 0o001
        ]
        if closed:
            raise RuntimeUnavailableError(
                f"only root can enter {closed[-1]}, and servers do not run as root: "
                "put PostgreSQL where every user can reach it"
            )
        return binaries
    name = f"{binaries.version}-{fingerprint(tree)}-{adaptation(binaries.major)}"
    places = (copies() / name, building.SHARED / "postgresql" / name)
    target = next((place for place in places if (place / "bin" / "postgres").is_file()), places[0])
    if not (target / "bin" / "postgres").is_file():
        _require_tls(candidate)
        try:
            _copy(tree, target, binaries.major)
        except OSError as error:
            if os.geteuid() != 0:
                return binaries  # They work as they are, without the extensions.
            said = str(error).splitlines()[0][:200]
            raise RuntimeUnavailableError(
                f"it could not be copied to {target}, where the servers' user can reach it ({said})"
            ) from error
    environment = dict.fromkeys(binaries.environment, str(target / "lib"))
    return Binaries(target / binaries.folder.name, binaries.version, binaries.source, environment)


def fingerprint(tree: Path) -> str:
    """A short digest of a tree's name, and of the names and sizes of its programs and libraries: they differ
    between builds of the same version.
    """
    # Adding or removing a file changes its folder's time; checking each file would take several times longer.
    walks = (os.walk(tree / part) for part in _PARTS)
    folders = tuple(Path(name).stat().st_mtime_ns for walk in walks for name, _, _ in walk)
    return _fingerprint(tree, folders)


@functools.cache
def _fingerprint(tree: Path, _changed: tuple[int, ...]) -> str:
    digest = hashlib.sha256(tree.name.encode())
    # As texts: pathlib would take a tenth of a region's start. They are sorted as paths are, folder by folder.
    found = [f"{at}/{name}" for part in _PARTS for at, _, names in os.walk(tree / part) for name in names]
    for path in sorted(found, key=lambda path: path.split("/")):
        with contextlib.suppress(OSError):  # a link that leads nowhere
            size = os.stat(path).st_size  # noqa: PTH116
            digest.update(f"{path.removeprefix(f'{tree}/')}:{size}\n".encode())
    return digest.hexdigest()[:8]


def _copy(tree: Path, target: Path, major: int) -> None:
    """Copy to another name, then rename, so that half a tree is never used. An existing copy stays."""
    building.make_place(target)
    temporary = target.with_name(f".{target.name}.{secrets.token_hex(4)}")
    try:
        shutil.copytree(tree, temporary, symlinks=True, copy_function=_link_or_copy)
        building.open_to_all(temporary)
        offer(temporary, major)
        try:
            temporary.rename(target)
        except OSError:
            if not (target / "bin" / "postgres").is_file():
                raise
    finally:
        shutil.rmtree(temporary, ignore_errors=True)


def _link_or_copy(source: str, target: str) -> None:
    """Link programs and libraries, to save space; copy texts, because some of them are changed."""
    if not source.endswith((".control", ".sql")):
        with suppress(OSError):  # another disk, or another user's file
            return os.link(source, target)
    shutil.copy2(source, target)
    return None


# Extensions as on Aurora, where the master user may create them without being a superuser.
#
# If an extension's control file says `trusted`, users who may create objects in a database may also create the
# extension; its objects then belong to the first superuser. PostgreSQL marks some extensions that way; Aurora lets
# members of `rds_superuser` create the ones below, too. So the lab marks them in its own copy of PostgreSQL, never in
# the installed files.
#
# Some of these extensions reserve functions for superusers. On Aurora `rds_superuser` may use them, so each
# extension's script ends with the grants. pg_dump takes grants that are made there for a part of the extension.
#
# `pg_available_extensions` then has to match Aurora's: extensions that these binaries lack are added if SQL can
# replace them (the folder `extension`), and those that Aurora doesn't offer are removed. Finally, the lab's own
# library is put beside PostgreSQL's (see `rdsutils`), and with it the names of PostGIS's extensions (see `postgis.py`).

ADAPTATION = 3
"""Increased when this module changes the copy in another way, not when only added files change."""
OFFERED = (
    *(
        "amcheck",
        "autoinc",
        "bloom",
        "dblink",
        "dict_xsyn",
        "earthdistance",
        "insert_username",
        "moddatetime",
    ),
    *("pg_buffercache", "pg_freespacemap", "pg_prewarm", "pg_stat_statements", "pg_visibility", "pgrowlocks"),
    *("pgstattuple", "postgres_fdw", "refint", "sslinfo", "vector"),
)
"""Extensions that Aurora offers, and stock PostgreSQL reserves for superusers."""
NOT_OFFERED = re.compile(
    r"adminpack|file_fdw|intagg|old_snapshot|pageinspect|pg_surgery|pg_walinspect|xml2|.*pl(python|perl|tcl).*"
)
"""Extensions that Aurora doesn't offer, or that need a language which is missing here."""
ADDED = Path(__file__).with_name("extension")
"""Extensions in SQL, for binaries without the original."""
GRANTS = Path(__file__).with_name("extension_grants.sql")
"""SQL that is appended to each script of the extension `{name}`."""


def adaptation(major: int) -> str:
    """Identifies this module's changes: other changes need another copy of PostgreSQL."""
    library = rdsutils.compiled(major)
    added = [*sorted(ADDED.iterdir()), *([library] if library else [])]
    contents = [*(file.read_bytes() for file in added), postgis.VERSIONS.get(major, "").encode()]
    digest = hashlib.sha256(b"\0".join(contents)).hexdigest()
    return f"{ADAPTATION}-{digest[:8]}"


def offer(tree: Path, major: int) -> None:
    """Let a master user create Aurora's extensions, and no others, with the PostgreSQL in `tree`."""
    grants = GRANTS.read_text(encoding="utf-8")
    controls = list(tree.rglob("extension/*.control"))
    for control in controls:
        if control.stem in OFFERED:
            _append(control, "\n# Added by aurora-lab, in its own copy.\ntrusted = true\n")
            for script in control.parent.glob(f"{control.stem}--*.sql"):
                _append(script, grants.replace("{name}", control.stem))
        if NOT_OFFERED.fullmatch(control.stem):
            control.unlink()
    for control in ADDED.glob("*.control"):
        if control.name not in {each.name for each in controls}:
            put_beside(tree, "plpgsql.control", ADDED.glob(f"{control.stem}[.-]*"))
    if (library := rdsutils.compiled(major)) is not None:
        put_beside(tree, "plpgsql.so", [library], f"{rdsutils.NAME}.so")
        postgis.announce(tree, major)


def _append(file: Path, text: str) -> None:
    with file.open("a", encoding="utf-8") as opened:
        opened.write(text)

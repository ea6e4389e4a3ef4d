"""The cached template: the data directory that every new cluster volume is copied from."""

from __future__ import annotations

import hashlib
import json
import logging
import secrets
import shutil
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from filelock import FileLock

from aurora_lab.emulator.dataplane import connections
from aurora_lab.emulator.dataplane.configuration import (
    BUILT_IN_LIMITS,
    Configuration,
    as_json,
    host_based_authentication,
)
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal import keep_only_checkpoint
from aurora_lab.emulator.runtime import locales, processes, rdsutils
from aurora_lab.emulator.runtime.base import Runtime, Server, ServerSpec, ServerStartError, ToolError
from aurora_lab.emulator.runtime.binaries import NOT_OFFERED
from aurora_lab.emulator.runtime.later import psycopg
from aurora_lab.emulator.runtime.ports import free_server_port

Setting = dict[str, Any]
"""A row of pg_settings."""

LAYOUT = 8
"""Increased when the template is made in another way, unless its name's other ingredients show that."""
LEAST = {
    "max_connections": "20",
    "max_locks_per_transaction": "10",
    "max_wal_senders": "10",
    "max_worker_processes": "4",
}
"""The LIMITS of the template's server. PostgreSQL doesn't start a reader made from a copy if it has less."""
PRELOADS = (f"{rdsutils.NAME},pg_stat_statements", "pg_stat_statements", "")
"""The libraries that Aurora loads by default; the first set that these binaries have is loaded."""
_SETTINGS = """
    SELECT name, setting, unit, vartype, context, min_val, max_val, enumvals, short_desc, boot_val, category
    FROM pg_settings ORDER BY name COLLATE "C"
"""
_LIBRARIES = """
    SELECT DISTINCT regexp_replace(file, '\\.[a-z]+$', '')
    FROM pg_ls_dir((SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR')) AS file
"""


@dataclass(frozen=True, slots=True)
class TemplateFacts:
    """Facts found when the template was made."""

    version: str
    """PostgreSQL's version as `17.10`."""
    preload: str
    """`shared_preload_libraries` by default."""
    extensions: tuple[str, ...]
    """The names that CREATE EXTENSION accepts, sorted."""
    libraries: frozenset[str]
    """The names that `shared_preload_libraries` accepts."""
    settings: tuple[Setting, ...]
    icu: bool
    """Whether ICU's collations can be used."""
    password: str
    """The administrator's password in a fresh copy; each volume gets another one."""
    first_log: str
    """The name in `pg_wal` of the log file with which a copy continues."""

    @property
    def major(self) -> int:
        return major(self.version)

    @property
    def offered(self) -> str:
        return offered(self.extensions)


class TemplateFolder(ABC):
    """Makes the template of an engine's version once, in `folder`. Safe to share between threads.

    Each template's name contains a digest of everything that it is made from, the engine's version included.
    So an update of any of it makes a new template beside the old one.
    """

    lock = ".lock"

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        self.runtime = runtime
        self.folder = folder
        self.take: Callable[[Path], bool] = lambda _target: False
        """Renames a copy that was made ahead of time to the given path, if there is one; see `spares`."""
        self._lock = threading.Lock()

    def ensure(self) -> Path:
        """The template's data directory, which is made if it doesn't exist (about a second).

        Restartable: a template under its final name is complete; others are left from interrupted attempts.
        Raises ToolError, ServerStartError, ClusterError.
        """
        with self._lock:
            target = self.folder / self._name()
            if not target.is_dir():
                with self._alone():
                    if not target.is_dir():
                        self._make(target)
            return target / "data"

    def copy(self, target: Path) -> None:
        """Make `target`, which must not exist, a copy of the template. Raises ToolError."""
        source = self.ensure()
        if not self.take(target):
            self.runtime.copy_tree(source, target)

    @abstractmethod
    def _name(self) -> str: ...

    @abstractmethod
    def _make(self, target: Path) -> None: ...

    def _alone(self) -> FileLock:
        """Held while a template is made: regions that start at once, as pytest-xdist's do, may share the folder."""
        self.runtime.make_folder(self.folder)
        return FileLock(self.folder / self.lock)

    def _making(self, target: Path) -> Path:
        """A path for an unfinished template. Removes leftovers of interrupted attempts."""
        runtime = self.runtime
        rubbish = list(self.folder.glob(f"{target.name}.making-*"))
        if rubbish:
            for server in runtime.strays(self.folder, ()):
                server.kill()
            for folder in rubbish:
                runtime.remove_tree(folder)
        return self.folder / f"{target.name}.making-{secrets.token_hex(4)}"


class Template(TemplateFolder):
    """The template of a version of PostgreSQL."""

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        super().__init__(runtime, folder)
        self._facts: TemplateFacts | None = None

    def adopt(self, other: Path) -> None:
        """Copy this template from another folder of templates, if it is there: faster than making it."""
        with self._lock:
            source, target = other / self._name(), self.folder / self._name()
            if target.is_dir() or not source.is_dir():
                return
            with self._alone():
                if not target.is_dir():
                    making = self._making(target)
                    self.runtime.copy_tree(source, making)
                    self.runtime.flush(making)
                    making.rename(target)

    def facts(self) -> TemplateFacts:
        """The facts found when the template was made; it is made now if it doesn't exist."""
        if self._facts is None:
            data = self.ensure()
            found = json.loads((data.parent / "facts.json").read_text(encoding="utf-8"))
            self._facts = TemplateFacts(
                version=found["version"],
                preload=found["preload"],
                extensions=tuple(found["extensions"]),
                libraries=frozenset(found["libraries"]),
                settings=tuple(found["settings"]),
                icu=found["icu"],
                password=found["password"],
                first_log=found["first_log"],
            )
        return self._facts

    def passwords(self, made_from: Path | None = None) -> Iterator[str]:
        """The administrator's passwords in fresh copies of the existing templates: first of the template with
        the data directory `made_from`, then of today's, then of earlier ones.

        A volume, and a snapshot of it, keeps its template's password until its first instance starts.
        Meanwhile an update of aurora-lab or PostgreSQL may have made another template.
        """
        today, told = self.ensure().parent, set()
        # Also by its name, because the home may have moved.
        first = [] if made_from is None else [made_from.parent, self.folder / made_from.parent.name]
        for folder in (*first, today, *self.folder.glob("*")):
            file = folder / "facts.json"
            if folder.name in told or ".making-" in folder.name or not file.is_file():
                continue
            told.add(folder.name)
            yield (
                self.facts().password if folder == today else json.loads(file.read_text("utf-8"))["password"]
            )

    def settings(self) -> list[Setting]:
        """The rows of pg_settings on a fresh server: name, setting, unit, vartype, context, min_val, max_val,
        enumvals, short_desc, boot_val, category.
        """
        return [dict(row) for row in self.facts().settings]

    def _name(self) -> str:
        version = self.runtime.version()
        ingredients = [
            str(LAYOUT),
            self.runtime.name,
            self.runtime.build(),
            version,
            sql_file("roles.sql"),
            sql_file("functions.sql"),
            Configuration().text(),
            *initdb_options(major(version)),
        ]
        digest = hashlib.sha256("\0".join(ingredients).encode()).hexdigest()
        return f"{version}-{digest[:12]}"

    def _make(self, target: Path) -> None:
        runtime, making = self.runtime, self._making(target)
        runtime.make_folder(making)
        data = making / "data"
        password = secrets.token_urlsafe(24)
        runtime.write(making / "password", password + "\n")
        options = initdb_options(major(runtime.version()))
        runtime.tool(self.folder, "initdb", "-D", str(data), f"--pwfile={making / 'password'}", *options)
        server, preload = self._start(data)
        try:
            facts = _fill(server, password, preload)
        finally:
            server.stop()
        facts["version"] = runtime.version()
        # A busy container engine may lose a short command's output.
        for _ in range(3):
            control = runtime.tool(self.folder, "pg_controldata", "-D", str(data), env={"LC_ALL": "C"})
            if control:
                break
        facts["first_log"] = control_value(control, "Latest checkpoint's REDO WAL file")
        # Without the other log files, and the maps of nearly empty databases, a copy has a quarter fewer
        # files. VACUUM makes the maps again; a missing log file is noticed, a preallocated one isn't.
        keep_only_checkpoint(data / "pg_wal", facts["first_log"])
        for kind in ("fsm", "vm"):
            for file in data.glob(f"base/*/*_{kind}"):
                file.unlink()
        runtime.write(making / "facts.json", as_json(facts))
        server.spec.log.unlink(missing_ok=True)
        (making / "password").unlink()
        # Flushed, because it is the first base of every backup.
        runtime.flush(making)
        making.rename(target)

    def _start(self, data: Path) -> tuple[Server, str]:
        """Start the template's server, with the first of PRELOADS that these binaries have."""
        runtime = self.runtime
        number = major(runtime.version())
        runtime.write(data / "pg_hba.conf", host_based_authentication(force_tls=True))
        for preload in PRELOADS:
            runtime.write(data / "postgresql.conf", Configuration(preload=preload, major=number).text())
            name = f"template-{data.parent.name[-8:]}"
            port = free_server_port()
            spec = ServerSpec(name=name, root=self.folder, data=data, port=port, settings=LEAST)
            try:
                return runtime.start(spec), preload
            except ServerStartError:
                if not preload:
                    raise
        raise AssertionError("not reached")


def sql_file(name: str) -> str:
    """One of the SQL files beside this module."""
    return (Path(__file__).with_name("sql") / name).read_text(encoding="utf-8")


def noted() -> str:
    """The comment on a volume's database that names today's roles, functions and views."""
    texts = "\0".join(sql_file(name) for name in ("roles.sql", "functions.sql"))
    return f"Aurora's own functions, {hashlib.sha256(texts.encode()).hexdigest()[:12]}"


def note(connection: connections.AdminConnection) -> None:
    """Record in a volume that it has today's roles, functions and views."""
    text = noted().replace("'", "''")
    connection.execute(f"COMMENT ON DATABASE {connections.ADMIN_DATABASE} IS '{text}'".encode())


def offered(extensions: Iterable[str]) -> str:
    """The value of `rds.extensions`, by which drivers recognize Aurora."""
    return ", ".join(sorted({*extensions, "aurora_stat_utils"}))


def major(version: str) -> int:
    """The major version of `17.10`, `18beta1` and the like."""
    digits = version.partition(".")[0]
    return int("".join(character for character in digits if character.isdigit())[:2])


def control_value(text: str, name: str) -> str:
    """A value in pg_controldata's output. Raises ClusterError if it has none of that name."""
    for line in text.splitlines():
        key, _, value = line.partition(":")
        if key == name:
            return value.strip()
    raise ClusterError(f"pg_controldata says nothing of {name!r}.")


def initdb_options(_major: int) -> list[str]:
    """Options for a small data directory with the locale of Aurora's databases, for every major version.

    Text is sorted by that locale. Numbers, dates and messages are those of the C locale.
    """
    options = ["--username=rdsadmin", "--auth=scram-sha-256", "--encoding=UTF8", f"--locale={locales.NAME}"]
    options += [f"--lc-{kind}=C" for kind in ("messages", "monetary", "numeric", "time")]
    return [*options, "--locale-provider=libc", "--no-instructions", "--no-sync", "--wal-segsize=1"]


def _fill(server: Server, password: str, preload: str) -> dict[str, Any]:
    """Create the roles, the functions and the administrator's database. Returns facts for `facts.json`."""

    def run(database: str, *statements: str) -> None:
        with connections.connect(server.address, password, dbname=database) as connection:
            for statement in statements:
                connection.execute(statement.encode())

    try:
        run(
            "postgres",
            sql_file("roles.sql"),
            "ALTER ROLE rdsadmin VALID UNTIL 'infinity'",
            "ALTER DATABASE template0 ALLOW_CONNECTIONS true",
        )
        # Databases made from template0, as by pg_restore, need Aurora's functions, too.
        for database in ("template0", "template1", "postgres"):
            run(database, sql_file("functions.sql"))
        run(
            "postgres",
            "ALTER DATABASE template0 ALLOW_CONNECTIONS false",
            "CREATE DATABASE rdsadmin",
            "REVOKE ALL ON DATABASE rdsadmin FROM PUBLIC",
            # Otherwise no database could be made from these when the system has another C library.
            "UPDATE pg_database SET datcollversion = NULL",
        )
        with connections.connect(server.address, password) as connection:
            note(connection)
        # The last checkpoint is then at the beginning of a log file, and never extends into the next.
        run("postgres", "SELECT pg_switch_wal()")
        with connections.connect(server.address, password) as connection:
            available = connection.execute("SELECT name FROM pg_available_extensions ORDER BY 1").fetchall()
            extensions = [name for (name,) in available if not NOT_OFFERED.fullmatch(name)]
            libraries = connection.execute(_LIBRARIES.encode()).fetchall()
            try:
                icu = bool(connection.execute("SELECT 'a' < 'B' COLLATE \"und-x-icu\"").fetchone())
            except psycopg.Error:  # a server without it, whether or not the collation is there
                icu = False
            # Every server of the lab has these two, but pg_settings only shows them when they are set.
            for name, value in (("rds.extensions", offered(extensions)), ("rds.force_ssl", "1")):
                connection.execute("SELECT set_config(%s, %s, false)", (name, value))
            cursor = connection.execute(_SETTINGS.encode())
            names = [column.name for column in cursor.description or ()]
            settings = [dict(zip(names, row, strict=True)) for row in cursor]
            for row in settings:
                if row["name"] in LEAST:  # a cluster's server has other values
                    row["setting"] = str(BUILT_IN_LIMITS[row["name"]])
    except psycopg.Error as error:
        raise ClusterError(f"The template could not be filled: {error}") from error
    return {
        "preload": preload,
        "extensions": extensions,
        "libraries": sorted(name for (name,) in libraries),
        "settings": settings,
        "icu": icu,
        "password": password,
    }


# Spare copies of the template, made ahead of time, so that a new volume or reader only takes a rename.
#
# A copy takes longer than the start of a server. Spares are made in the background, a moment after the last one was
# taken, and only while the disk has room. A copy under a final name (`NAME.spare-1`) is complete; one with `.new-` in
# its name is left over from an interrupted attempt. Spares are optional: without one, the template is copied. They
# aren't flushed, so those from an earlier boot of the machine are removed, too.

COUNT = 3
"""Enough for a writer and two readers. Each takes 30 MB of disk."""
DELAY_SECONDS = 1.0
"""How long no spare must have been taken before more are made, which takes processor time and disk."""
ROOM_BYTES = 2 * 1024**3
"""With less free disk no spare is made."""

log = logging.getLogger(__name__)


class Spares:
    """The spare copies of one template. Safe to share between threads."""

    def __init__(self, template: Template, count: int = COUNT, delay: float = DELAY_SECONDS) -> None:
        self._template = template
        self._count = count
        self._delay = delay
        self._wake = threading.Event()
        self._closed = threading.Event()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        """Begin to make spares in the background. The template must exist."""
        self._template.take = self.take
        self._thread = threading.Thread(target=self._run, name="aurora-lab-spares", daemon=True)
        self._wake.set()
        self._thread.start()

    def take(self, target: Path) -> bool:
        """Rename a spare copy to `target`, on the same disk; False if there is none."""
        if self._thread is None:
            return False
        self._wake.set()
        for number in range(self._count):
            try:
                self._path(number).rename(target)
            except OSError:  # missing, or just taken
                continue
            return True
        return False

    def close(self) -> None:
        """Make no more spares; returns when no copy is being made."""
        self._closed.set()
        self._wake.set()
        if self._thread is not None:
            self._thread.join()

    def _path(self, number: int) -> Path:
        folder = self._template.ensure().parent
        return folder.with_name(f"{folder.name}.spare-{processes.boot_id()[:8]}{number}")

    def _run(self) -> None:
        try:
            self._sweep()
            while not self._closed.is_set():
                self._wake.wait()
                self._wake.clear()
                if self._closed.wait(self._delay):
                    return
                if not self._wake.is_set():
                    self._make_missing()
        except (OSError, ToolError) as error:
            # The disk may be full, for instance: spares are optional.
            log.warning("No spare copies of the template are made: %s", error)

    def _make_missing(self) -> None:
        runtime = self._template.runtime
        for number in range(self._count):
            path = self._path(number)
            if self._closed.is_set() or self._wake.is_set():
                return
            if path.exists() or shutil.disk_usage(path.parent).free < ROOM_BYTES:
                continue
            making = path.with_name(f"{path.name}.new-{secrets.token_hex(4)}")
            runtime.copy_tree(self._template.ensure(), making)
            making.rename(path)

    def _sweep(self) -> None:
        """Remove leftovers of interrupted attempts, and spares of other templates and boots."""
        own = self._path(0).name[:-1]
        for path in self._template.folder.glob("*.spare-*"):
            if ".new-" in path.name or not path.name.startswith(own):
                self._template.runtime.remove_tree(path)

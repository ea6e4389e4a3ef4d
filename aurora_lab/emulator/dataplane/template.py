"""The cached template: the data directory that every new cluster volume is copied from."""

import hashlib
import json
import re
import secrets
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from filelock import FileLock
lazy import psycopg

from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.dataplane import connections
from aurora_lab.emulator.dataplane.configuration import (
    DEFAULT_LIMITS,
    PostgresqlConf,
    format_json,
    render_pg_hba_conf,
)
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal import trim_to_checkpoint
from aurora_lab.emulator.runtime import locales, rdsutils
from aurora_lab.emulator.runtime.base import Runtime, Server, ServerSpec, ServerStartError, kill_servers_below
from aurora_lab.emulator.runtime.extensions import REMOVED_EXTENSIONS

PgSettingsRow = dict[str, Any]

TEMPLATE_FORMAT_VERSION = 8
"""Increment this when the template changes in a way that the other inputs of its digest don't reflect."""
TEMPLATE_LIMITS = {
    "max_connections": "20",
    "max_locks_per_transaction": "10",
    "max_wal_senders": "10",
    "max_worker_processes": "4",
}
"""Limits for the template's server. They are low, because a reader copied from the template needs at least these."""
PRELOAD_CANDIDATES = (f"{rdsutils.NAME},pg_stat_statements", "pg_stat_statements", "")
"""Candidate lists of the libraries that Aurora preloads. The first list that these binaries support is used."""
_SETTINGS_SQL = """
    SELECT name, setting, unit, vartype, context, min_val, max_val, enumvals, short_desc, boot_val, category
    FROM pg_settings ORDER BY name COLLATE "C"
"""
_LIBRARIES_SQL = """
    SELECT DISTINCT regexp_replace(file, '\\.[a-z]+$', '')
    FROM pg_ls_dir((SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR')) AS file
"""


@dataclass(frozen=True, slots=True)
class TemplateMetadata:
    """Properties of a PostgreSQL installation, recorded when its template was created."""

    version: str
    """PostgreSQL's version, such as `17.10`."""
    preload: str
    """The default of `shared_preload_libraries`."""
    extensions: tuple[str, ...]
    """The names that CREATE EXTENSION accepts, sorted."""
    libraries: frozenset[str]
    """The names that `shared_preload_libraries` accepts."""
    settings: tuple[PgSettingsRow, ...]
    has_icu: bool
    password: str
    """The administrator's password in a fresh copy. Each volume replaces it with its own."""
    first_segment: str
    """The WAL segment in which a copy resumes."""

    @property
    def major(self) -> int:
        return parse_major_version(self.version)

    @property
    def rds_extensions(self) -> str:
        return format_rds_extensions(self.extensions)


class BaseTemplate(ABC):
    """Creates the template of an engine version once, in `folder`. Thread-safe.

    A template's name contains a digest of all its inputs, including the engine version. So a change to any input
    creates a new template next to the old one.
    """

    lock_file_name = ".lock"

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        self.runtime = runtime
        self.folder = folder
        self.take_spare: Callable[[Path], bool] = lambda _target: False
        """Renames a spare copy to the given path, and returns whether there was one; see `template_spares.py`."""
        self._lock = threading.Lock()

    def ensure_data_dir(self) -> Path:
        """Return the template's data directory. Create it if needed, which takes about a second.

        Restartable: a template under its final name is complete, and others are left from interrupted attempts. Raise
        ToolError, ServerStartError or ClusterError.
        """
        with self._lock:
            target = self.folder / self._folder_name()
            if not target.is_dir():
                with self._creation_lock():
                    if not target.is_dir():
                        self._create(target)
            return target / "data"

    def copy_to(self, target: Path) -> None:
        """Copy the template to the new directory `target`. Raise ToolError."""
        source = self.ensure_data_dir()
        if not self.take_spare(target):
            self.runtime.copy_tree(source, target)

    @abstractmethod
    def _folder_name(self) -> str: ...

    @abstractmethod
    def _create(self, target: Path) -> None: ...

    def _creation_lock(self) -> FileLock:
        """Return the lock for creating a template. Concurrent regions, as under pytest-xdist, may share the folder."""
        self.runtime.make_folder(self.folder)
        return FileLock(self.folder / self.lock_file_name)

    def _new_temp_path(self, target: Path) -> Path:
        """Remove leftovers of interrupted attempts, and return a path for an incomplete template."""
        runtime = self.runtime
        stale = list(self.folder.glob(f"{target.name}.making-*"))
        if stale:
            kill_servers_below(runtime, self.folder)
            for folder in stale:
                runtime.remove_tree(folder)
        return self.folder / f"{target.name}.making-{secrets.token_hex(4)}"


class PostgreSqlTemplate(BaseTemplate):
    """The template of one PostgreSQL version."""

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        super().__init__(runtime, folder)
        self._metadata: TemplateMetadata | None = None

    def import_from(self, templates_dir: Path) -> None:
        """Copy this template from another folder of templates, if it is there. That is faster than creating it."""
        with self._lock:
            source = templates_dir / self._folder_name()
            target = self.folder / self._folder_name()
            if target.is_dir() or not source.is_dir():
                return
            with self._creation_lock():
                if not target.is_dir():
                    temp_dir = self._new_temp_path(target)
                    self.runtime.copy_tree(source, temp_dir)
                    (temp_dir / "data").chmod(
                        0o700
                    )  # PostgreSQL insists, and a hub's template is open to all.
                    self.runtime.flush(temp_dir)
                    temp_dir.rename(target)

    def metadata(self) -> TemplateMetadata:
        """Return the template's metadata. Create the template if needed."""
        if self._metadata is None:
            data = self.ensure_data_dir()
            stored = json.loads((data.parent / "facts.json").read_text(encoding="utf-8"))
            self._metadata = TemplateMetadata(
                version=stored["version"],
                preload=stored["preload"],
                extensions=tuple(stored["extensions"]),
                libraries=frozenset(stored["libraries"]),
                settings=tuple(stored["settings"]),
                has_icu=stored["icu"],
                password=stored["password"],
                first_segment=stored["first_log"],
            )
        return self._metadata

    def candidate_passwords(self, origin: Path | None = None) -> Iterator[str]:
        """Yield the administrator's password of each existing template.

        The template with the data directory `origin` comes first, then the current one, then earlier ones. A volume
        or snapshot keeps its template's password until its first instance starts. Meanwhile an update of aurora-lab
        or PostgreSQL may have created another template.
        """
        current = self.ensure_data_dir().parent
        seen = set()
        # Also look it up by name, because the home may have moved.
        preferred = [] if origin is None else [origin.parent, self.folder / origin.parent.name]
        for folder in (*preferred, current, *self.folder.glob("*")):
            file = folder / "facts.json"
            if folder.name in seen or ".making-" in folder.name or not file.is_file():
                continue
            seen.add(folder.name)
            yield (
                self.metadata().password
                if folder == current
                else json.loads(file.read_text("utf-8"))["password"]
            )

    def has_lost_icu(self) -> bool:
        """Return whether this build lacks ICU, although the home has run the same version with it."""
        earlier = self.folder.glob(f"{self.runtime.version()}-*/facts.json")
        return any(json.loads(file.read_bytes())["icu"] for file in earlier) and not self.metadata().has_icu

    def settings(self) -> list[PgSettingsRow]:
        """Return the rows of pg_settings on a fresh server.

        The keys are name, setting, unit, vartype, context, min_val, max_val, enumvals, short_desc, boot_val and
        category.
        """
        return [dict(row) for row in self.metadata().settings]

    def _folder_name(self) -> str:
        version = self.runtime.version()
        inputs = [
            str(TEMPLATE_FORMAT_VERSION),
            self.runtime.name,
            self.runtime.build_id(),
            version,
            read_sql_file("roles.sql"),
            read_sql_file("functions.sql"),
            PostgresqlConf().render(),
            *initdb_options(),
        ]
        digest = hashlib.sha256("\0".join(inputs).encode()).hexdigest()
        return f"{version}-{digest[:12]}"

    def _create(self, target: Path) -> None:
        runtime = self.runtime
        temp_dir = self._new_temp_path(target)
        runtime.make_folder(temp_dir)
        data = temp_dir / "data"
        password = secrets.token_urlsafe(24)
        runtime.write(temp_dir / "password", password + "\n")
        options = initdb_options()
        runtime.run_tool(
            self.folder, "initdb", "-D", str(data), f"--pwfile={temp_dir / 'password'}", *options
        )
        server, preload = self._start_server(data)
        try:
            metadata = _populate_template(server, password, preload)
        finally:
            server.stop()
        metadata["version"] = runtime.version()
        # A busy container engine may lose a short command's output.
        for _ in range(3):
            control = run_controldata(runtime, self.folder, data)
            if control:
                break
        metadata["first_log"] = parse_controldata_field(control, "Latest checkpoint's REDO WAL file")
        # Delete all WAL segments but the checkpoint's, and the free space and visibility maps, so that a copy has a
        # quarter fewer files. VACUUM recreates the maps. Deleting preallocated segments also lets callers tell from a
        # file's absence that a server lacks that WAL.
        trim_to_checkpoint(data / "pg_wal", metadata["first_log"])
        for kind in ("fsm", "vm"):
            for file in data.glob(f"base/*/*_{kind}"):
                file.unlink()
        runtime.write(temp_dir / "facts.json", format_json(metadata))
        server.spec.log_file.unlink(missing_ok=True)
        (temp_dir / "password").unlink()
        # Flush, because the template is the first base backup of every cluster.
        runtime.flush(temp_dir)
        temp_dir.rename(target)

    def _start_server(self, data: Path) -> tuple[Server, str]:
        """Start the template's server, with the first of PRELOAD_CANDIDATES that these binaries have."""
        runtime = self.runtime
        major_version = parse_major_version(runtime.version())
        runtime.write(data / "pg_hba.conf", render_pg_hba_conf(force_tls=True))
        for preload in PRELOAD_CANDIDATES:
            runtime.write(
                data / "postgresql.conf", PostgresqlConf(preload=preload, major=major_version).render()
            )
            name = f"template-{data.parent.name[-8:]}"
            port = find_free_port()
            spec = ServerSpec(name=name, root=self.folder, data=data, port=port, settings=TEMPLATE_LIMITS)
            try:
                return runtime.start(spec), preload
            except ServerStartError:
                if not preload:
                    raise
        raise AssertionError("not reached")


def read_sql_file(name: str) -> str:
    """Return the text of a file in this package's `sql` folder."""
    return (Path(__file__).with_name("sql") / name).read_text(encoding="utf-8")


def system_objects_version() -> str:
    """Return the database comment that identifies the current built-in roles, functions and views."""
    texts = "\0".join(read_sql_file(name) for name in ("roles.sql", "functions.sql"))
    return f"Aurora's own functions, {hashlib.sha256(texts.encode()).hexdigest()[:12]}"


def record_system_objects_version(connection: connections.AdminConnection) -> None:
    """Record in a volume that it has the current built-in roles, functions and views."""
    text = system_objects_version().replace("'", "''")
    connection.execute(f"COMMENT ON DATABASE {connections.ADMIN_DATABASE} IS '{text}'")


def format_rds_extensions(extensions: Iterable[str]) -> str:
    """Return the value of `rds.extensions`, by which drivers recognize Aurora."""
    return ", ".join(sorted({*extensions, "aurora_stat_utils"}))


def parse_major_version(version: str) -> int:
    """Return the major version of a string such as `17.10` or `18beta1`."""
    return int(re.split(r"\D", version)[0])


def run_controldata(runtime: Runtime, root: Path, data: Path) -> str:
    """Return pg_controldata's output in English. `root` is a folder that contains `data`. Raise ToolError."""
    return runtime.run_tool(root, "pg_controldata", "-D", str(data), env={"LC_ALL": "C"})


def parse_controldata_field(output: str, name: str) -> str:
    """Return a value from pg_controldata's output. Raise ClusterError if it is missing."""
    for line in output.splitlines():
        key, _, value = line.partition(":")
        if key == name:
            return value.strip()
    raise ClusterError(f"The output of pg_controldata has no {name!r}.")


def initdb_options() -> list[str]:
    """Return options for a small data directory with the locale of Aurora's databases.

    Text is sorted by that locale. Numbers, dates and messages use the C locale.
    """
    options = [
        "--username=rdsadmin",
        "--auth=scram-sha-256",
        "--encoding=UTF8",
        f"--locale={locales.LOCALE_NAME}",
    ]
    options += [f"--lc-{kind}=C" for kind in ("messages", "monetary", "numeric", "time")]
    return [*options, "--locale-provider=libc", "--no-instructions", "--no-sync", "--wal-segsize=1"]


def _populate_template(server: Server, password: str, preload: str) -> dict[str, Any]:
    """Create the roles, the functions and the administrator's database. Return the content of `facts.json`."""

    def run(database: str, *statements: str) -> None:
        with connections.connect(server.address, password, dbname=database) as connection:
            for statement in statements:
                connection.execute(statement)

    try:
        run(
            "postgres",
            read_sql_file("roles.sql"),
            "ALTER ROLE rdsadmin VALID UNTIL 'infinity'",
            "ALTER DATABASE template0 ALLOW_CONNECTIONS true",
        )
        # Databases made from template0, as by pg_restore, need Aurora's functions, too.
        for database in ("template0", "template1", "postgres"):
            run(database, read_sql_file("functions.sql"))
        run(
            "postgres",
            "ALTER DATABASE template0 ALLOW_CONNECTIONS false",
            "CREATE DATABASE rdsadmin",
            "REVOKE ALL ON DATABASE rdsadmin FROM PUBLIC",
            # Otherwise these databases couldn't serve as templates on a system with a different C library.
            "UPDATE pg_database SET datcollversion = NULL",
        )
        with connections.connect(server.address, password) as connection:
            record_system_objects_version(connection)
        # This puts the last checkpoint at the start of a WAL segment, so that it never extends into the next.
        run("postgres", "SELECT pg_switch_wal()")
        with connections.connect(server.address, password) as connection:
            available = connection.execute("SELECT name FROM pg_available_extensions ORDER BY 1").fetchall()
            extensions = [name for (name,) in available if not REMOVED_EXTENSIONS.fullmatch(name)]
            libraries = connection.execute(_LIBRARIES_SQL).fetchall()
            try:
                icu = bool(connection.execute("SELECT 'a' < 'B' COLLATE \"und-x-icu\"").fetchone())
            except psycopg.Error:  # a server without ICU, whether or not the collation exists
                icu = False
            # Every lab server has these two settings, but pg_settings only shows them once they are set.
            for name, value in (
                ("rds.extensions", format_rds_extensions(extensions)),
                ("rds.force_ssl", "1"),
            ):
                connection.execute("SELECT set_config(%s, %s, false)", (name, value))
            cursor = connection.execute(_SETTINGS_SQL)
            names = [column.name for column in cursor.description or ()]
            settings = [dict(zip(names, row, strict=True)) for row in cursor]
            for row in settings:
                if row["name"] in TEMPLATE_LIMITS:  # a cluster's server has other values
                    row["setting"] = str(DEFAULT_LIMITS[row["name"]])
    except psycopg.Error as error:
        raise ClusterError(f"The template could not be populated: {error}") from error
    return {
        "preload": preload,
        "extensions": extensions,
        "libraries": sorted(name for (name,) in libraries),
        "settings": settings,
        "icu": icu,
        "password": password,
    }

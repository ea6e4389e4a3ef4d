"""Prechecks for a major version upgrade, run against the writer while it is still open (FACTS 16.7).

`pg_upgrade` would find the same problems, but only after the writer has stopped.
"""

import logging
import os
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from aurora_lab.emulator.dataplane.cluster_servers import ClusterServers
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.template import parse_major_version
from aurora_lab.emulator.dataplane.upgrade_errors import list_objects
from aurora_lab.emulator.dataplane.wal_archive import file_size
from aurora_lab.emulator.runtime import postgis, rdsutils
from aurora_lab.emulator.runtime.base import Runtime

log = logging.getLogger(__name__)

_DATABASES_SQL = "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY datname"
_CLUSTER_CHECKS: Final = (
    (
        "SELECT gid FROM pg_prepared_xacts ORDER BY gid",
        "there are open prepared transactions ({names}): commit them or roll them back",
    ),
    (
        "SELECT datname FROM pg_database WHERE datconnlimit = -2 ORDER BY datname",
        "there are invalid databases ({names}) left by an interrupted DROP DATABASE: drop them again",
    ),
    (
        "SELECT datname FROM pg_database WHERE NOT datallowconn AND datname <> 'template0' ORDER BY datname",
        "there are databases that don't allow connections ({names}): set ALLOW_CONNECTIONS to true",
    ),
)
"""Queries for objects that block an upgrade, each with a message that says what to do."""
_DATABASE_CHECKS: Final = (
    (
        """
        SELECT format('%s.%s', a.attrelid::regclass, a.attname)
        FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid
        WHERE c.relkind IN ('r', 'm', 'i') AND NOT a.attisdropped
          AND c.relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
          AND a.atttypid::regtype::text IN ('regcollation', 'regconfig', 'regdictionary', 'regnamespace', 'regoper',
                                            'regoperator', 'regproc', 'regprocedure')
        ORDER BY 1
        """,
        (
            "there are columns with a reg* data type such as regproc ({names} in the database {database}), which "
            "store object IDs that pg_upgrade doesn't preserve: remove all uses of these types"
        ),
    ),
    (
        """
        SELECT evtname FROM pg_event_trigger t JOIN pg_roles r ON r.oid = t.evtowner
        WHERE NOT r.rolsuper ORDER BY evtname
        """,
        "there are event triggers ({names} in the database {database}): drop them, and create them again afterwards",
    ),
)
_ICU_USAGE_SQL = """
    SELECT format('%s.%s', a.attrelid::regclass, a.attname)
    FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_collation l ON l.oid = a.attcollation
    WHERE c.relkind IN ('r', 'p', 'm', 'i', 'I') AND NOT a.attisdropped AND l.collprovider = 'i'
    UNION ALL
    SELECT 'the database itself' FROM pg_database WHERE datname = current_database() AND datlocprovider = 'i'
    ORDER BY 1
"""
_EXTENSIONS_SQL: Final = """
    SELECT current_database(), extname, pg_get_userbyid(extowner) FROM pg_extension WHERE extname <> 'plpgsql'
"""
_LOGICAL_SLOTS_SQL = (
    "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary ORDER BY 1"
)


class Extension(NamedTuple):
    database: str
    name: str
    owner: str


def find_upgrade_blockers(servers: PostgreSqlServers, writer: str) -> list[str]:
    """Return a message, with advice, for each problem that blocks the upgrade. Raise NotReachableError."""
    problems = []
    for query, message in _CLUSTER_CHECKS:
        if rows := servers.sessions.query(writer, query):
            problems.append(message.format(names=_format_names(rows)))
    return problems + _run_database_checks(servers, writer, _DATABASE_CHECKS)


def find_icu_usage(servers: PostgreSqlServers, writer: str) -> list[str]:
    """Return a message for each database that uses ICU collations, which a server without ICU can't read.

    Raise NotReachableError.
    """
    check = (_ICU_USAGE_SQL, "ICU collations are in use ({names} in the database {database})")
    return _run_database_checks(servers, writer, [check])


def _run_database_checks(
    servers: PostgreSqlServers, writer: str, checks: Sequence[tuple[str, str]]
) -> list[str]:
    """Run each check's query in every database, and return its message wherever it finds rows."""
    problems = []
    for (database,) in servers.sessions.query(writer, _DATABASES_SQL):
        with servers.sessions.open(writer, dbname=str(database)) as connection:
            for query, message in checks:
                if rows := connection.execute(query).fetchall():
                    problems.append(message.format(names=_format_names(rows), database=database))
    return problems


def list_extensions(servers: PostgreSqlServers, writer: str) -> list[Extension]:
    """Return the extensions that are installed in the databases. Raise NotReachableError."""
    extensions = []
    for (database,) in servers.sessions.query(writer, _DATABASES_SQL):
        with servers.sessions.open(writer, dbname=str(database)) as connection:
            extensions += [Extension(*map(str, row)) for row in connection.execute(_EXTENSIONS_SQL)]
    return extensions


def uses_lab_postgis(servers: PostgreSqlServers, extensions: Sequence[Extension]) -> bool:
    """Return whether the lab's PostGIS is installed. A PostgreSQL without `rdsutils` may ship its own PostGIS."""
    metadata = servers.template.metadata()
    has_rdsutils = rdsutils.NAME in metadata.preload and metadata.major in rdsutils.MAJORS
    return has_rdsutils and any(extension.name in postgis.EXTENSIONS for extension in extensions)


def try_fetch_postgis(servers: PostgreSqlServers, runtime: Runtime) -> list[str]:
    """Download PostGIS for both versions in advance, because `pg_upgrade` can't request it. Return any errors."""
    if runtime.name != "embedded":
        return ["a database uses PostGIS, which the lab doesn't support for servers that run in containers"]
    try:
        for version_runtime in (servers.runtime, runtime):
            postgis.ensure_postgis(parse_major_version(version_runtime.version()))
    except postgis.PostgisUnavailableError as error:
        log.warning("%s: %s", error, error.detail)
        return [str(error)]
    return []


def find_disk_space_problems(servers: ClusterServers, folder: Path) -> list[str]:
    """Return an error message unless the disk has room for two copies of `folder`, one of them for the backup."""
    sizes = (file_size(Path(parent, name)) for parent, _, names in os.walk(folder) for name in names)
    needed = 2 * sum(sizes)
    free = shutil.disk_usage(servers.layout.folder).free
    if needed < free:
        return []
    return [
        f"the upgrade needs {needed / (1 << 30):.1f} GB of disk space, but only {free / (1 << 30):.1f} GB is free"
    ]


def list_logical_slots(servers: PostgreSqlServers, writer: str) -> list[str]:
    """Return the subscribers' replication slots. Raise NotReachableError."""
    return [str(name) for (name,) in servers.sessions.query(writer, _LOGICAL_SLOTS_SQL)]


def _format_names(rows: list[tuple[object, ...]]) -> str:
    return list_objects([str(name) for (name,) in rows])

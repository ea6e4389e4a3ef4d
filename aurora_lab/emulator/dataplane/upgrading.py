"""A major version upgrade: `pg_upgrade` makes the volume again for the next major version of PostgreSQL.

    prepare    makes an empty data directory of the new version, while the old writer still works
    upgrade    `pg_upgrade` copies everything into it, after the old writer has stopped cleanly
    take_over  the new data directory becomes the volume; storage nodes and backup start again with it

The old data directory is only read. So until `upgrade` gives the new one its final name, `volume/upgraded`,
the old volume is unchanged, and its writer can start again. From then on the upgrade is always finished: each
step of `take_over` can be repeated, and the last one is a rename.

Statistics are not copied, as on AWS (FACTS 16.9): users run ANALYZE afterwards.
"""

from __future__ import annotations

import logging
import os
import re
import secrets
import shutil
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from time import time
from typing import Final, NamedTuple

from aurora_lab.emulator.dataplane import connections, power_cut
from aurora_lab.emulator.dataplane.archive import Base, redo_log, size_of
from aurora_lab.emulator.dataplane.backup import Backup
from aurora_lab.emulator.dataplane.cluster_servers import ClusterServers
from aurora_lab.emulator.dataplane.configuration import host_based_authentication
from aurora_lab.emulator.dataplane.layout import Birth, Writership
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.template import LEAST, control_value, initdb_options, major, sql_file
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime import postgis, processes, rdsutils
from aurora_lab.emulator.runtime.base import Runtime, ServerSpec, ToolError
from aurora_lab.emulator.runtime.later import psycopg, sql
from aurora_lab.emulator.runtime.ports import free_server_port

UPGRADE_SECONDS = 3600.0
"""How long `pg_upgrade` may take: it copies all data."""
JOBS = 4
"""Databases that `pg_upgrade` copies at a time: every volume has at least three."""
WATCH_SECONDS = 0.5
"""How often the upgrade checks whether it was called off."""
UPGRADE_LOGS = "upgrade_logs"
"""The folder for the logs of upgrades, among an instance's own small files."""
LOGS = ("pg_upgrade_internal.log", "pg_upgrade_server.log")
"""The logs that AWS shows."""
MARK = "made_with_icu"
"""A file by which the PostgreSQL of earlier releases, if it is still used, chooses between its two servers."""
_PLAIN = """
    shared_buffers = '16MB'
    wal_keep_size = '1GB'
    max_replication_slots = 40
    wal_level = logical
    wal_log_hints = on
    fsync = off
    jit = off
    ssl = off
"""
"""The old server keeps its log: if the upgrade fails, its storage nodes ask for the log that they lack. No server
flushes: the new data directory is flushed as a whole, before it gets its final name."""
_BY_PASSWORD = "local all rdsadmin scram-sha-256\n"
"""`pg_upgrade` connects to its servers by a socket, which other users of this machine could find."""
log = logging.getLogger(__name__)
FAULTS_FILE = "faults.json"
"""The storage nodes' faults (see `storage_nodes.py`)."""
_GIVE_BACK = """
    WITH given AS (
        UPDATE pg_extension e SET extowner = r.oid FROM pg_roles r
        WHERE e.extname = {name} AND r.rolname = {owner} AND NOT r.rolsuper
        RETURNING e.tableoid, e.oid, e.extowner)
    INSERT INTO pg_shdepend
    SELECT d.oid, g.tableoid, g.oid, 0, 'pg_authid'::regclass, g.extowner, 'o'
    FROM given g, pg_database d WHERE d.datname = current_database()
"""
"""`pg_upgrade` gives extensions to the administrator, so that their owners could neither update nor drop them. No
statement changes an extension's owner."""


class Extension(NamedTuple):
    database: str
    name: str
    owner: str


class UpgradeError(ClusterError):
    """The volume could not be upgraded, and is unchanged. The message says why."""


def prepare(servers: Servers, runtime: Runtime) -> Path:
    """Make an empty data directory for the PostgreSQL of `runtime`.

    Raises ToolError, ServerStartError, ClusterError.
    """
    layout = servers.layout
    servers.sweep(*layout.rubbish(layout.upgraded))
    making = layout.new(layout.upgraded)
    try:
        return _prepare(servers, runtime, making)
    except BaseException:
        runtime.remove_tree(making)
        raise


def _prepare(servers: Servers, runtime: Runtime, making: Path) -> Path:
    layout = servers.layout
    runtime.make_folder(making)
    data, word = making / "data", making / "password"
    runtime.write(word, servers.password + "\n")
    options = initdb_options(major(runtime.version()))
    old = layout.data(layout.writership().writer or "")
    control = servers.runtime.tool(layout.folder, "pg_controldata", "-D", str(old), env={"LC_ALL": "C"})
    if major(runtime.version()) >= 18 and control_value(control, "Data page checksum version") == "0":
        options.append("--no-data-checksums")
    runtime.tool(layout.folder, "initdb", "-D", str(data), f"--pwfile={word}", *options)
    word.unlink()
    if not (old / MARK).exists():
        (data / MARK).unlink(missing_ok=True)
    # New databases are copies of template0: a learner's views and functions may use Aurora's functions.
    runtime.write(data / "postgresql.conf", _PLAIN)
    _with_server(
        servers,
        runtime,
        data,
        {
            "postgres": ("ALTER DATABASE template0 ALLOW_CONNECTIONS true",),
            # `pg_upgrade` gives all databases the old cluster's transactions, but doesn't freeze template0's
            # rows first: rows from its own transactions would then belong to others.
            "template0": ("SET allow_system_table_mods = on", sql_file("functions.sql"), "VACUUM (FREEZE)"),
            "template1": ("ALTER DATABASE template0 ALLOW_CONNECTIONS false",),
        },
    )
    return data


def upgrade(
    servers: Servers,
    runtime: Runtime,
    data: Path,
    writer: str,
    logs: Path,
    *,
    called_off: Callable[[], bool] = lambda: False,
    extensions: Sequence[Extension] = (),
) -> None:
    """Copy everything from the writer's data directory into `data`, which `prepare` has made.

    The writer's server must have stopped. The logs of `pg_upgrade` go to the folder `logs`. Raises
    UpgradeError, and then nothing has changed; also if it is `called_off`, or if the old server hangs.
    `extensions`: what `extensions_of` has found while the writer ran.
    """
    over, old = threading.Event(), servers.layout.data(writer)

    def hangs() -> bool:
        server = processes.main_process(old)
        return server is not None and processes.frozen(server)

    def watch() -> None:
        """End `pg_upgrade` by ending its servers."""
        while not over.wait(WATCH_SECONDS):
            if called_off() or hangs():
                servers.kill(writer)
                for server in runtime.strays(data.parent, ()):
                    server.kill()

    watching = threading.Thread(target=watch, name=f"upgrade of {writer}", daemon=True)
    watching.start()
    try:
        _upgrade(servers, runtime, data, writer, logs, extensions=extensions)
    finally:
        over.set()
        watching.join()
        runtime.remove_tree(data.parent)


def _upgrade(
    servers: Servers,
    runtime: Runtime,
    data: Path,
    writer: str,
    logs: Path,
    *,
    extensions: Sequence[Extension],
) -> None:
    layout = servers.layout
    old = layout.data(writer)
    preload = rdsutils.NAME if has_postgis(servers, extensions) else ""  # only with it, servers find PostGIS
    for folder, of in ((old, servers.runtime), (data, runtime)):
        of.write(folder / "postgresql.conf", f"{_PLAIN}shared_preload_libraries = '{preload}'\n")
        of.write(folder / "pg_hba.conf", _BY_PASSWORD)
    options = ["--no-sync", "--retain", f"--jobs={JOBS}", "--socketdir=/tmp", "--username=rdsadmin"]
    if major(runtime.version()) >= 18:
        options.append("--no-statistics")
    try:
        runtime.tool(
            layout.folder,
            "pg_upgrade",
            f"--old-bindir={runtime.earlier_programs(servers.runtime.version())}",
            f"--old-datadir={old}",
            f"--new-datadir={data}",
            f"--old-port={free_server_port()}",
            f"--new-port={free_server_port()}",
            *options,
            env={"PGPASSFILE": str(layout.passfile)},
            seconds=UPGRADE_SECONDS,
        )
    except ToolError as error:
        why = cause(data) or f"pg_upgrade could not upgrade the cluster: {error}"
        raise UpgradeError(why) from error
    finally:
        _keep_logs(runtime, data, logs)
        # A `pg_upgrade` that was stopped may leave a server of either version.
        servers.kill(writer)
        for server in runtime.strays(data.parent, ()):
            server.kill()
    _settle(servers, runtime, data, extensions)
    runtime.flush(data)
    data.rename(layout.upgraded)


def take_over(servers: Servers, nodes: StorageNodes, backup: Backup) -> None:
    """Make the upgraded data directory the volume, if there is one. Restartable.

    All arguments are the new version's. Raises ToolError, ClusterError, OSError.
    """
    layout, runtime, upgraded = servers.layout, servers.runtime, servers.layout.upgraded
    if not upgraded.is_dir():
        return
    # The nodes' log is the old version's, and their epochs are those of its writers.
    nodes.stop()
    for rest in nodes.folder.glob("*"):
        if rest.is_dir():
            runtime.remove_tree(rest)
        elif rest.name != FAULTS_FILE:  # an AZ that is out stays out
            rest.unlink()
    first_log = redo_log(servers, upgraded)
    archive = backup.archive
    archive.delete()
    archive.runtime.make_folder(archive.folder / "bases")
    base = archive.new_base()
    runtime.copy_tree(upgraded, base)
    # A reader made from the copy must not keep log for the writer's subscribers.
    for slot in (base / "pg_replslot").iterdir():
        runtime.remove_tree(slot)
    runtime.flush(base)
    archive.begin(Base(str(base), first_log, first_log, time()))
    layout.set_birth(Birth(base, first_log))
    for name in ("limits.json", "fork.json", "restarting.json"):
        (layout.volume / name).unlink(missing_ok=True)
    power_cut.note(servers)
    layout.set_writership(Writership())
    servers.discard(layout.seed)
    upgraded.rename(layout.seed)


def _settle(servers: Servers, runtime: Runtime, data: Path, extensions: Sequence[Extension]) -> None:
    """Prepare the data directory like a template: with low limits, and a new log file."""
    for rest in data.glob("pg_upgrade_output.d"):
        runtime.remove_tree(rest)
    with suppress(FileNotFoundError):
        (servers.layout.folder / "delete_old_cluster.sh").unlink()
    statements: dict[str, tuple[str, ...]] = {}
    for database, name, owner in extensions:
        give_back = sql.SQL(_GIVE_BACK).format(name=name, owner=owner).as_string()
        statements[database] = (*statements.get(database, ()), give_back)
    statements["postgres"] = (*statements.pop("postgres", ()), "SELECT pg_switch_wal()", "CHECKPOINT")
    _with_server(servers, runtime, data, statements)


def _with_server(
    servers: Servers, runtime: Runtime, data: Path, statements: dict[str, tuple[str, ...]]
) -> None:
    """Run statements, by database, on a server that is started for them. Raises ServerStartError, ClusterError."""
    runtime.write(data / "pg_hba.conf", host_based_authentication(force_tls=True))
    name = f"upgrade-{secrets.token_hex(4)}"
    spec = ServerSpec(name, servers.layout.folder, data, free_server_port(), LEAST)
    server = runtime.start(spec)
    try:
        for database, texts in statements.items():
            with connections.connect(server.address, servers.password, dbname=database) as connection:
                for text in texts:
                    connection.execute(text.encode())
    except psycopg.Error as error:
        raise ClusterError(f"The new version's data directory could not be prepared: {error}") from error
    finally:
        server.stop()
        spec.log.unlink(missing_ok=True)


def _keep_logs(runtime: Runtime, data: Path, logs: Path) -> None:
    """Copy the logs of `pg_upgrade` to `logs`, because its folder is removed."""
    runtime.make_folder(logs)
    for name in LOGS:
        texts = [
            file.read_text(encoding="utf-8", errors="replace")
            for file in sorted(data.glob(f"pg_upgrade_output.d/*/log/{name}"))
        ]
        if texts:
            runtime.write(logs / f"{name}.{int(time())}", "\n".join(texts))


# Finds the reason why `pg_upgrade` stopped in its files, because its output only names a file.
#
# log/pg_upgrade_internal.log    the checks; a failed check explains itself there
# log/pg_upgrade_dump_OID.log    the restore of a database's schema in the new version, up to the first error
# NAME.txt                       the objects that a check has found

OUTPUT = "pg_upgrade_output.d"
MOST_NAMED = 5
_DATABASE = re.compile(r'connecting to new database "(.*)"')
_MADE = re.compile(r"pg_restore: creating (.*)")
_ERROR = re.compile(r"pg_(?:restore|dump): error: (?:could not execute query: ERROR:\s+)?(.*)")
_CUT_OFF = re.compile(
    "server closed the connection|administrator command|is shutting down|connection to server .* failed"
)
"""Databases are restored in parallel: when one fails, the others lose their server."""
_FAILED_CHECK = re.compile(r"^\S.*\bfatal\s*$(.*)", re.MULTILINE | re.DOTALL)
_LIST = re.compile(r"^\s*(/.*\.txt)\s*$", re.MULTILINE)
_LEAD = re.compile(r"\s*(A list of|Consult the last|You can find).*", re.DOTALL)


def cause(data: Path) -> str:
    """Why a new data directory wasn't filled, in a sentence without a full stop; empty if unknown."""
    restored = [
        _of_restore(_text(file)) for file in sorted(data.glob(f"{OUTPUT}/*/log/pg_upgrade_dump_*.log"))
    ]
    if failed := sorted(filter(None, restored), key=lambda said: bool(_CUT_OFF.search(said))):
        return failed[0]
    for file in data.glob(f"{OUTPUT}/*/log/pg_upgrade_internal.log"):
        if found := _of_check(_text(file)):
            return found
    return ""


def _of_restore(text: str) -> str:
    error = _ERROR.search(text)
    if error is None:
        return ""
    why = error[1].strip().rstrip(".")
    before = text[: error.start()]
    database, made = _DATABASE.findall(before), _MADE.findall(before)
    if not database or not made:
        return why
    what = made[-1].replace('"', "")
    return (
        f"the new version does not take the {what} in the database {database[-1]}: {why}. Change or drop it before the "
        "upgrade"
    )


def _of_check(text: str) -> str:
    failed = _FAILED_CHECK.search(text)
    if failed is None:
        return ""
    said = " ".join(_LEAD.sub("", failed[1]).split()).rstrip(".")
    said = said[:1].lower() + said[1:]
    names: list[str] = []
    for file in _LIST.findall(failed[1]):
        names += [" ".join(line.split()) for line in _text(Path(file)).splitlines() if line.strip()]
    shown = ", ".join([*names[:MOST_NAMED], *(["…"] if len(names) > MOST_NAMED else [])])
    return f"{said} ({shown})" if shown else said


def _text(file: Path) -> str:
    try:
        return file.read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


# Finds obstacles to a volume's major version upgrade on its running writer (FACTS 16.7).
#
# `pg_upgrade` would find them, too, but only after the writer has stopped.

_DATABASES = "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY datname"
_OF_THE_CLUSTER: Final = (
    (
        "SELECT gid FROM pg_prepared_xacts ORDER BY gid",
        "there are open prepared transactions ({names}): commit them or roll them back",
    ),
    (
        "SELECT datname FROM pg_database WHERE datconnlimit = -2 ORDER BY datname",
        "there are invalid databases ({names}), whose removal was cut short: drop them",
    ),
    (
        "SELECT datname FROM pg_database WHERE NOT datallowconn AND datname <> 'template0' ORDER BY datname",
        "there are databases that allow no connections ({names}): allow them",
    ),
)
"""Queries for objects that an upgrade doesn't allow, and advice about them."""
_OF_A_DATABASE: Final = (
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
        "columns have a reg* type, whose values are other ones in the new version ({names} in the database "
        "{database}): change them to text",
    ),
    (
        """
        SELECT evtname FROM pg_event_trigger t JOIN pg_roles r ON r.oid = t.evtowner
        WHERE NOT r.rolsuper ORDER BY evtname
        """,
        "there are event triggers ({names} in the database {database}): drop them, and create them again afterwards",
    ),
)
_SORTED_BY_ICU = """
    SELECT format('%s.%s', a.attrelid::regclass, a.attname)
    FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_collation l ON l.oid = a.attcollation
    WHERE c.relkind IN ('r', 'p', 'm', 'i', 'I') AND NOT a.attisdropped AND l.collprovider = 'i'
    UNION ALL
    SELECT 'the database itself' FROM pg_database WHERE datname = current_database() AND datlocprovider = 'i'
    ORDER BY 1
"""
_EXTENSIONS: Final = """
    SELECT current_database(), extname, pg_get_userbyid(extowner) FROM pg_extension WHERE extname <> 'plpgsql'
"""
_LOGICAL = (
    "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary ORDER BY 1"
)


def obstacles(servers: Servers, writer: str) -> list[str]:
    """The obstacles to the volume's upgrade, in sentences that say what to do. Raises NotReachableError."""
    found = []
    for query, sentence in _OF_THE_CLUSTER:
        if rows := servers.sessions.rows(writer, query):
            found.append(sentence.format(names=_listed(rows)))
    for (database,) in servers.sessions.rows(writer, _DATABASES):
        with servers.sessions.open(writer, dbname=str(database)) as connection:
            for query, sentence in _OF_A_DATABASE:
                if rows := connection.execute(query.encode()).fetchall():
                    found.append(sentence.format(names=_listed(rows), database=database))
    return found


def sorted_by_icu(servers: Servers, writer: str) -> list[str]:
    """The ICU collations, which a server without ICU can't read, in a sentence for each database.

    Raises NotReachableError.
    """
    found = []
    for (database,) in servers.sessions.rows(writer, _DATABASES):
        with servers.sessions.open(writer, dbname=str(database)) as connection:
            if rows := connection.execute(_SORTED_BY_ICU.encode()).fetchall():
                found.append(f"ICU's collations are used ({_listed(rows)} in the database {database})")
    return found


def extensions_of(servers: Servers, writer: str) -> list[Extension]:
    """The extensions that were created in the databases. Raises NotReachableError."""
    found = []
    for (database,) in servers.sessions.rows(writer, _DATABASES):
        with servers.sessions.open(writer, dbname=str(database)) as connection:
            found += [Extension(*map(str, row)) for row in connection.execute(_EXTENSIONS)]
    return found


def has_postgis(servers: Servers, extensions: Sequence[Extension]) -> bool:
    """Whether the lab's PostGIS is among them. A PostgreSQL without `rdsutils` may have its own."""
    ours = rdsutils.NAME in servers.template.facts().preload
    return ours and any(each.name in postgis.EXTENSIONS for each in extensions)


def lack_of_postgis(servers: Servers, runtime: Runtime) -> list[str]:
    """Fetch PostGIS for both versions, because `pg_upgrade` can't ask for it; a sentence if that fails."""
    if runtime.name != "embedded":
        return ["a database has PostGIS, which the lab doesn't have for servers that run in containers"]
    try:
        for each in (servers.runtime, runtime):
            postgis.provide(major(each.version()))
    except postgis.NotFetchedError as error:
        log.warning("%s: %s", error, error.detail)
        return [str(error)]
    return []


def lack_of_room(servers: ClusterServers, folder: Path) -> list[str]:
    """A sentence if the disk has no room for two copies of a data directory, one of them for the backup."""
    sizes = (size_of(Path(place, name)) for place, _, names in os.walk(folder) for name in names)
    needed, free = 2 * sum(sizes), shutil.disk_usage(servers.layout.folder).free
    if needed < free:
        return []
    return [f"it needs {needed / (1 << 30):.1f} GB of disk, and {free / (1 << 30):.1f} GB are free"]


def logical_slots(servers: Servers, writer: str) -> list[str]:
    """The replication slots of subscribers, which an upgrade keeps. Raises NotReachableError."""
    return [str(name) for (name,) in servers.sessions.rows(writer, _LOGICAL)]


def _listed(rows: list[tuple[object, ...]]) -> str:
    names = [str(name) for (name,) in rows]
    return ", ".join([*names[:5], *(["…"] if len(names) > 5 else [])])

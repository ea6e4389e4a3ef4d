"""The cluster volume: it exists before the first instance and outlives the last.

It starts as a copy of the template. Roles, passwords and the first database are made by the first writer that
starts on it (`finish_volume`), so that a new cluster costs one start of a server, not two.
"""

from __future__ import annotations

import hashlib
import os
import re
import secrets
import struct
from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import chain
from pathlib import Path
from time import sleep, time

from aurora_lab.emulator.dataplane import archive as replay
from aurora_lab.emulator.dataplane import connections, wal
from aurora_lab.emulator.dataplane.archive import Archive, image_of
from aurora_lab.emulator.dataplane.configuration import passfile
from aurora_lab.emulator.dataplane.connections import (
    ADMINISTRATOR,
    WRONG_PASSWORD,
    AdminConnection,
    first_line,
    verifier,
)
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL, Birth, Writership
from aurora_lab.emulator.dataplane.servers import REPLICATION_USER, START_SECONDS, STARTING, Servers
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    Master,
    NotReachableError,
    NotTheWriterError,
    Source,
)
from aurora_lab.emulator.runtime.later import psycopg, sql
from aurora_lab.emulator.runtime.patience import POLL_SECONDS, Patience

PASSWORD_SECONDS = 5.0
"""How long a change of a password may wait for the write quorum."""
RESERVED = frozenset({ADMINISTRATOR, REPLICATION_USER, "public", "none"})


def create_volume(servers: Servers, master: Master, database: str | None) -> None:
    """Make the seed, a copy of the template, and record what its first writer still has to create.

    Restartable: until the last rename there is no volume, after it there is.
    """
    layout, runtime = servers.layout, servers.runtime
    if has_volume(servers):
        return
    if master.username.lower() in RESERVED or master.username.lower().startswith(("pg_", "rds")):
        raise ClusterError(f"{master.username!r} is a reserved name and cannot be the master user's.")
    template, facts = servers.template.ensure(), servers.template.facts()
    layout.make()
    servers.install_secrets()
    rubbish = layout.rubbish(layout.seed)
    if rubbish:
        for server in runtime.strays(layout.volume, ()):
            server.kill()
        servers.sweep(*rubbish)
    replication = new_passwords(servers)
    making = layout.new(layout.seed)
    servers.template.copy(making)
    layout.set_birth(Birth(template, facts.first_log, master, database, replication))
    servers.put(making, layout.seed)


def new_passwords(servers: Servers) -> str:
    """Write the cluster's password file, and return the readers' password.

    Each cluster has its own, even a clone. So its readers can never stream from another cluster's server,
    which may get the port of a dead server of this one, and has the same system identifier if the template is
    the same.
    """
    replication = secrets.token_urlsafe(24)
    passwords = {ADMINISTRATOR: servers.password, REPLICATION_USER: replication}
    servers.runtime.write(servers.layout.passfile, passfile(passwords), flush=True)
    return replication


def finish_volume(servers: Servers, writer: str) -> None:
    """Create the cluster's own roles, passwords and first database on the running first writer, if needed.

    Restartable: the administrator gets the cluster's password in the last transaction. So as long as the
    template's password works, everything is still to be done.

    Raises NotReachableError, ClusterError.
    """
    birth = servers.layout.birth()
    if birth is None or birth.master is None or birth.replication is None:
        return
    connection = _first_connection(servers, writer, birth.template)
    if connection is not None:
        passwords = {REPLICATION_USER: birth.replication, ADMINISTRATOR: servers.password}
        try:
            with connection:
                _fill(connection, birth.master, birth.database, passwords)
        except psycopg.Error as error:
            raise ClusterError(f"The cluster volume could not be finished: {first_line(error)}.") from error
    servers.layout.set_birth(replace(birth, master=None, database=None, replication=None))


def begin_again(servers: Servers, master: Master, database: str | None) -> None:
    """Have the next start of the first writer finish the volume, if it was wrongly recorded as finished.

    Release 0f9fba8 did that with unused volumes of an earlier release.
    """
    layout = servers.layout
    birth = layout.birth()
    words = [line.split(":")[-2:] for line in layout.passfile.read_text(encoding="utf-8").splitlines()]
    replication = dict(pair for pair in words if len(pair) == 2).get(REPLICATION_USER)
    if birth is not None and birth.master is None and replication:
        layout.set_birth(replace(birth, master=master, database=database, replication=replication))


def has_volume(servers: Servers) -> bool:
    """Whether the volume exists: as a seed, an instance's data directory or, after a failure of the machine,
    as the log and backup from which it is opened.
    """
    layout = servers.layout
    if layout.seed.exists() or any(layout.data(name).exists() for name in layout.names()):
        return True
    return any(layout.volume.glob("*.old-*")) or any(layout.instances.glob("*.old-*"))


def take_volume(servers: Servers, name: str) -> None:
    """Give the volume to the instance that will be the writer.

    Restartable: the writer is recorded before the seed is renamed, which is one step. Raises
    NotTheWriterError if another instance has the data, ClusterError if there are none.
    """
    layout = servers.layout
    state = layout.writership()
    holder = state.writer
    if state.successor is not None and state.successor != name:
        _give_up_promotion(servers, state.successor)
    if holder is not None and holder != name and layout.data(holder).exists():
        raise NotTheWriterError(f"{name} cannot start as the writer: {holder} is, and has the latest data.")
    if layout.seed.exists():
        # Whatever this instance had before is older than the seed.
        servers.discard(layout.data(name))
        layout.set_writership(Writership(name))
        servers.put(layout.seed, layout.data(name), flushed=True)
    elif not layout.data(name).exists():
        raise ClusterError(
            f"There is no cluster volume in {layout.folder}: its files are gone. Delete the cluster and its instances."
        )
    elif state != Writership(name):
        layout.set_writership(Writership(name))
    (layout.data(name) / STANDBY_SIGNAL).unlink(missing_ok=True)


def keep_volume(servers: Servers, name: str) -> None:
    """Turn the data directory of the last instance into the seed again.

    Restartable: the rename is one step. An existing seed is newer, and stays.
    """
    layout = servers.layout
    if layout.data(name).exists() and not layout.seed.exists():
        layout.data(name).rename(layout.seed)
    if layout.seed.exists():
        layout.set_writership(Writership())


def set_password(servers: Servers, writer: str, username: str, password: str) -> None:
    """Change a user's password; the server sees, and may log, only its verifier.

    Returns when a write quorum has it, like a learner's commit; the administrator's other commits don't wait.
    Raises NotReachableError without a write quorum.
    """
    with servers.sessions.use(writer, PASSWORD_SECONDS) as connection, connection.transaction():
        secret = verifier(connection, username, password)
        connection.execute("SET LOCAL synchronous_commit = on")
        connection.execute(
            sql.SQL("ALTER ROLE {} PASSWORD {}").format(sql.Identifier(username), sql.Literal(secret))
        )


def _give_up_promotion(servers: Servers, successor: str) -> None:
    """Make sure that an unfinished promotion never happens. Raises NotTheWriterError if it already has.

    PostgreSQL removes the standby's signal file before a promoted server can write. So if the file exists and
    the server is dead, the server hasn't written anything.
    """
    layout = servers.layout
    if not layout.data(successor).exists():
        return
    if layout.is_standby(successor):
        servers.kill(successor)
    if not layout.is_standby(successor):
        raise NotTheWriterError(f"{successor} has been promoted: finish its promotion first.")
    layout.set_writership(Writership(layout.writership().writer))


def _first_connection(servers: Servers, writer: str, template: Path) -> AdminConnection | None:
    """The administrator's connection with the template's password; None if the cluster's own is already set.

    Raises NotReachableError, ClusterError.
    """
    for password in chain(servers.template.passwords(template), [servers.password]):
        connection = _connection(servers, writer, password)
        if connection is not None and password == servers.password:
            connection.close()
            return None
        if connection is not None:
            return connection
    return _let_in(servers, writer)


def _let_in(servers: Servers, writer: str) -> AdminConnection:
    """The administrator's connection to a volume whose template is gone, and with it the only password.

    The home of a region may come without its templates. Raises ToolError, ServerStartError, ClusterError.
    """
    layout, record, password = servers.layout, servers.layout.record(writer), secrets.token_urlsafe(24)
    assert record is not None, "it has been started"
    servers.stop(writer)
    # Nobody is there for whom a commit could wait.
    alone = ("-c", "synchronous_standby_names=", "-c", "shared_preload_libraries=")
    command = ("postgres", "--single", "-F", "-D", str(layout.data(writer)), *alone, "template1")
    servers.runtime.tool(layout.folder, *command, text=f"ALTER ROLE {ADMINISTRATOR} PASSWORD '{password}'\n")
    servers.start(record.spec, reader=False)
    connection = _connection(servers, writer, password)
    if connection is None:
        raise ClusterError(f"The cluster volume in {layout.folder} does not let the administrator in.")
    return connection


def _connection(servers: Servers, writer: str, password: str) -> AdminConnection | None:
    """The administrator's connection; None if the password is wrong. Raises NotReachableError."""
    patience = Patience(START_SECONDS)
    while True:
        try:
            return connections.connect(servers.need(writer).address, password)
        except psycopg.OperationalError as error:
            if WRONG_PASSWORD in str(error):
                return None
            if patience.ends() or not any(sign in str(error) for sign in STARTING):
                message = f"The server of {writer} does not answer ({first_line(error)})."
                raise NotReachableError(message) from error
        sleep(POLL_SECONDS)


def _fill(
    connection: AdminConnection, master: Master, database: str | None, passwords: Mapping[str, str]
) -> None:
    """Create the master user (TLS: FACTS 3.27), the first database, and last the cluster's own passwords."""

    def run(text: str, *names: str, password: str | None = None) -> None:
        values: list[sql.Composable] = [sql.Identifier(name) for name in names]
        if password is not None:
            values.append(sql.Literal(password))
        connection.execute(sql.SQL(text).format(*values))

    owned = ["postgres", "template1"]
    if database is not None and database not in owned:
        owned.append(database)
        # Outside a transaction, as PostgreSQL requires; an earlier try may have created it.
        known = connection.execute("SELECT FROM pg_database WHERE datname = %s", (database,)).fetchall()
        if not known:
            run("CREATE DATABASE {}", database)
    with connection.transaction():
        # The master user's password is hashed in the usual number of rounds; the lab's are long and random.
        run(
            "CREATE ROLE {} LOGIN CREATEDB CREATEROLE VALID UNTIL 'infinity' PASSWORD {}",
            master.username,
            password=verifier(connection, master.username, master.password),
        )
        run("GRANT rds_superuser TO {} WITH ADMIN OPTION", master.username)
        # As on Aurora, the master user owns a cluster's initial databases, except the administrator's.
        for name in owned:
            run("ALTER DATABASE {} OWNER TO {}", name, master.username)
        if connection.info.server_version >= 160000:
            connection.execute("SET LOCAL scram_iterations = 1")
        for user, word in passwords.items():
            run("ALTER ROLE {} PASSWORD {}", user, password=verifier(connection, user, word))


# The size of a volume's own data: the pages in which a clone differs from its source (FACTS 11.8, 11.9).
#
# When a clone is made, a fingerprint of its 8 KB pages is kept. Its volume then counts the pages that are
# different or new: those that copy-on-write storage would have had to copy. PostgreSQL also changes pages when it
# first reads newly committed rows (hint bits); they count too, unless VACUUM (FREEZE) came before.
#
# A page of a table or an index begins with the log position of its last change, so those aren't read for the
# fingerprint. Other pages have digests, and so have all pages of an earlier release's clones.
#
# The space on this machine's disk is another matter. If the file system can share blocks between files (reflinks:
# Btrfs, XFS), a new clone is as cheap as on Aurora. Elsewhere its files are copied in full, because PostgreSQL
# changes its files in place.

PAGE = 8192
_DIGEST = 8
_FOLDERS = ("base", "global", "pg_xact", "pg_multixact")
"""The folders of a data directory that belong to the volume; the rest is an instance's own."""
_NOT = ("pg_internal.init", "pg_control", "pg_filenode.map", "PG_VERSION")
_RELATION = re.compile(r"(base/\d+|global)/\d+(\.\d+)?")
_POSITION = struct.Struct("=II")
_Stamp = tuple[int, int]


def fingerprint(data: Path, position: int) -> dict[str, str]:
    """By file: the `position` in the log, its time and its size for a table or an index; else its pages' digests."""
    found = {}
    for name in _files(data):
        if _RELATION.fullmatch(name):
            state = (data / name).stat()
            found[name] = f"{position} {state.st_mtime_ns} {state.st_size}"
        else:
            found[name] = b"".join(_digests(data / name)).hex()
    return found


class Pages:
    """Counts the bytes of one volume; reads only files that have changed since. Not for several threads."""

    def __init__(self, fork: dict[str, str] | None) -> None:
        """`fork`: the fingerprint of a clone when it was made; None if nothing is shared."""
        self._fork = fork or None
        self._known: dict[str, tuple[_Stamp, int]] = {}

    @property
    def shares(self) -> bool:
        """Whether the volume is a clone."""
        return self._fork is not None

    def used(self, data: Path) -> int:
        """Bytes of a data directory's pages that are not shared. Changes still in memory don't count."""
        total, top = 0, str(data)
        for name in _files(data):
            try:
                state = os.stat(f"{top}/{name}")  # noqa: PTH116 - a Path for each of 1,000 files took longer than this
                if self._fork is None:
                    total += -(-state.st_size // PAGE) * PAGE
                    continue
                stamp = (state.st_mtime_ns, state.st_size)
                known = self._known.get(name)
                if known is None or known[0] != stamp:
                    known = self._known[name] = (
                        stamp,
                        self._own(self._fork.get(name, ""), data / name, stamp),
                    )
            except FileNotFoundError:  # dropped meanwhile
                continue
            total += known[1]
        return total

    @staticmethod
    def _own(at_first: str, file: Path, stamp: _Stamp) -> int:
        if " " in at_first:
            position, changed, size = map(int, at_first.split())
            if stamp == (changed, size):
                return 0
            pages = enumerate(_pages(file))
            return PAGE * sum(number * PAGE >= size or _changed_at(page) > position for number, page in pages)
        before = bytes.fromhex(at_first)
        at_fork = [before[start : start + _DIGEST] for start in range(0, len(before), _DIGEST)]
        own = 0
        for number, digest in enumerate(_digests(file)):
            own += number >= len(at_fork) or at_fork[number] != digest
        return own * PAGE


def _files(data: Path) -> Iterator[str]:
    for top in _FOLDERS:
        for folder, folders, names in os.walk(data / top):
            folders[:] = [each for each in folders if each != "pgsql_tmp"]
            here = os.path.relpath(folder, data)
            # Files of temporary tables begin with `t`.
            yield from [f"{here}/{name}" for name in names if name[0] != "t" and name not in _NOT]


def _pages(file: Path) -> Iterator[bytes]:
    with file.open("rb") as opened:
        while page := opened.read(PAGE):
            yield page


def _digests(file: Path) -> Iterator[bytes]:
    return (hashlib.blake2b(page, digest_size=_DIGEST).digest() for page in _pages(file))


def _changed_at(page: bytes) -> int:
    high, low = _POSITION.unpack_from(page.ljust(_POSITION.size, b"\0"))
    return int(high << 32 | low)


# Makes a volume from an image: all of it, or as it was at a moment (FACTS 11.2, 11.3).


def restore_volume(
    servers: Servers, archive: Archive, source: Source, master: Master, database: str | None
) -> None:
    """Make the seed from an image. `master` and `database` are only created if the image lacks them.

    Restartable: the volume exists only after the last rename. The backup of the new volume begins with the
    same base and log, as links, so it takes no space.

    Raises BackupError, ServerStartError, ToolError, ClusterError.
    """
    layout, runtime = servers.layout, servers.runtime
    if has_volume(servers):
        return
    layout.make()
    servers.install_secrets()
    for server in runtime.strays(layout.volume, ()):
        server.kill()
    servers.sweep(*layout.all_rubbish())
    replication = new_passwords(servers)
    making = layout.new(layout.seed)
    server = replay.restore(servers, source.image, making, source.until)
    try:
        got_in = replay.administrator(servers, server)
        if got_in is None:
            raise ClusterError("The restored volume does not let the administrator in.")
        connection, finished = got_in
        with connection:
            if finished:
                secret = verifier(connection, REPLICATION_USER, replication)
                command = sql.SQL("ALTER ROLE {} PASSWORD {}")
                connection.execute(command.format(sql.Identifier(REPLICATION_USER), sql.Literal(secret)))
            ((position,),) = connection.execute("SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint")
    finally:
        server.stop("fast")
        server.kill()
    own_log = making / "pg_wal"
    archive.adopt(source.image, own_log, wal.last_segment(own_log), time())
    # The replayed log, and files for log to come, are no longer needed, and may be most of the volume.
    wal.keep_only_checkpoint(own_log, replay.redo_log(servers, making))
    layout.set_limits(image_of(source.image).limits)
    template = servers.template.ensure()
    if finished:
        layout.set_birth(Birth(template, ""))
    else:
        layout.set_birth(Birth(template, "", master, database, replication))
    if source.clone:
        layout.set_fork(fingerprint(making, position))
    servers.sweep(making.with_name(f"{making.name}.log"))
    runtime.flush(making)
    making.rename(layout.seed)

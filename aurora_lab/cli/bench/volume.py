"""Measures the volume's memory, and commits with a 4-of-6 quorum, without one AZ, and with a slow storage node.

It works on a disk, unlike the other measurements: in memory, the flushes that it compares would cost nothing.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING

import psutil
import psycopg

from aurora_lab.cli.bench.region import seconds_of
from aurora_lab.cli.bench.sql import Login, login, pgbench, rate, ways
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.state.identity import load_identity
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.dataplane.connections import connect
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, QUORUM_COMMIT_STANDBYS
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime.base import BackgroundTool, BackgroundToolSpec, Runtime, Server, ServerSpec
from aurora_lab.emulator.runtime.ports import find_free_port
from aurora_lab.emulator.runtime.select import select_runtime
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.cluster import ProgramCluster

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench

SLICES = 8
SLICE_SECONDS = 2
AWAY = ("b1", "b2")
"""The storage nodes of one AZ."""
SLOW = "c1"
STANDS_SECONDS, GOES_SECONDS = 0.2, 0.05
"""A slow node hangs for four fifths of the time."""
LOCAL = "fsync = on\nsynchronous_standby_names = ''\n"
"""The writer flushes its own log and waits for nobody; the storage nodes still receive the log."""


def commits_per_second(bench: Bench, clients: int) -> tuple[list[float], ...]:
    """Rates of `pgbench -N` (one small transaction per commit) without the router, in alternating slices: with a
    quorum, with one local flush, without one AZ, and with a slow node. All have the same six log copies on the same
    disk.
    """
    with bench.for_now(1) as cluster:
        run = _Runs(cluster, clients)
        modes: list[tuple[Callable[[], AbstractContextManager[None]], list[float]]] = [
            (nullcontext, []),
            (run.local_flush, []),
            (lambda: _away(cluster), []),
            (lambda: _slow(cluster), []),
        ]
        for number in range(SLICES):
            # A slice leaves work for the next one (dirty pages, a checkpoint), so every other round runs backward.
            for mode, found in reversed(modes) if number % 2 else modes:
                with mode():
                    found.append(run.once())
                cluster.wait()
    return tuple(found for _, found in modes)


def make_tables(where: Login) -> None:
    """Make the tables for `commits`."""
    pgbench(where, "-i", "-s", "10", "-q")


def commits(where: Login, clients: int) -> float:
    """The commits per second, measured for one slice."""
    return rate(pgbench(where, "-N", "-c", str(clients), "-T", str(SLICE_SECONDS)))


def disk() -> str:
    """The type of the file system that the commits are measured on."""
    folder = Path(tempfile.gettempdir()).resolve()
    mounts = [item for item in psutil.disk_partitions(all=True) if folder.is_relative_to(item.mountpoint)]
    return max(mounts, key=lambda item: len(item.mountpoint)).fstype if mounts else "unknown"


def memory_of_nodes(bench: Bench) -> int:
    """Bytes (PSS) of the six storage nodes of an idle cluster."""
    with bench.for_now(1) as cluster:
        return sum(int(node["memory_bytes"]) for node in cluster.status()["volume"]["nodes"])


class _Runs:
    """Runs of pgbench against one writer, past the router."""

    def __init__(self, cluster: ProgramCluster, clients: int) -> None:
        _, server = ways(cluster)
        self._login = login(cluster, server)
        self._clients = clients
        with closing(Store(cluster.home.state)) as store:
            password = load_identity(store).superuser_password
        self._administrator = connect(server, password)
        ((file,),) = self._administrator.execute("SHOW config_file").fetchall()
        self._configuration = Path(file)
        make_tables(self._login)

    def once(self) -> float:
        return commits(self._login, self._clients)

    @contextmanager
    def local_flush(self) -> Iterator[None]:
        """Run the writer as it would be without a volume."""
        before = self._configuration.read_text(encoding="utf-8")
        self._configure(before + LOCAL, "on")
        try:
            yield
        finally:
            self._configure(before, "off")

    def _configure(self, text: str, fsync: str) -> None:
        self._configuration.write_text(text, encoding="utf-8")
        self._administrator.execute("SELECT pg_reload_conf()")
        wait_or_raise(
            lambda: self._administrator.execute("SHOW fsync").fetchone() == (fsync,),
            f"the writer takes fsync = {fsync}",
        )


@contextmanager
def _away(cluster: ProgramCluster) -> Iterator[None]:
    for node in AWAY:
        cluster.fault("storage-node", node, "kill")
    try:
        yield
    finally:
        for node in AWAY:
            cluster.fault("storage-node", node, "undo")


@contextmanager
def _slow(cluster: ProgramCluster) -> Iterator[None]:
    done = threading.Event()

    def hold_up() -> None:
        while not done.wait(GOES_SECONDS):
            cluster.fault("storage-node", SLOW, "pause")
            done.wait(STANDS_SECONDS)
            cluster.fault("storage-node", SLOW, "undo")

    thread = threading.Thread(target=hold_up)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


# The floors: the same work without the lab.

ROUNDS = 3
DEADLINE_SECONDS = 60.0

HTTP_SERVER = """
import http.server, sys
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
print(server.server_port, flush=True)
server.serve_forever()
"""

HBA = "host all all samenet scram-sha-256\nhost replication all samenet scram-sha-256\n"


def http_server_ready() -> float:
    """Seconds until a bare Python HTTP server, in a process of its own, says that it listens. Median of three."""
    took = []
    for _ in range(ROUNDS):
        began = time.perf_counter()
        process = subprocess.Popen([sys.executable, "-c", HTTP_SERVER], stdout=subprocess.PIPE)
        assert process.stdout is not None
        process.stdout.readline()
        took.append(time.perf_counter() - began)
        process.kill()
        process.wait()
        process.stdout.close()
    return median(took)


class ByHand:
    """A writer and two readers from the region's own template, without a region."""

    def __init__(self, home: Home) -> None:
        self.runtime: Runtime
        self.runtime, _ = select_runtime("embedded", home.folder)
        template = PostgreSqlTemplate(self.runtime, home.data / "template")
        self.data = template.ensure_data_dir()
        self.password = template.metadata().password
        self.folder = home.data / "by-hand"
        self.servers: list[Server] = []

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run three servers on copies of the template, with both readers streaming."""
        try:
            self._start()
            yield
        finally:
            for server in self.servers:
                server.kill()
            self.runtime.remove_tree(self.folder)

    def _start(self) -> None:
        self.runtime.make_folder(self.folder)
        ports: list[int] = []
        for _ in range(3):
            ports.append(find_free_port(ports))
        specs = [self._spec(number, port, ports[0]) for number, port in enumerate(ports)]
        threads = [threading.Thread(target=self._copy_and_start, args=(spec,)) for spec in specs]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        with self.connect(0) as writer:
            streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
            wait_or_raise(
                lambda: writer.execute(streaming).fetchone() == (2,),
                "the readers started by hand stream",
                DEADLINE_SECONDS,
            )

    def connect(self, number: int) -> psycopg.Connection[tuple[object, ...]]:
        """Connect to one of the three, without a router."""
        spec = next(server.spec for server in self.servers if server.spec.name.endswith(str(number)))
        return psycopg.connect(
            host="127.0.0.1",
            port=spec.port,
            user="rdsadmin",
            password=self.password,
            dbname="postgres",
            autocommit=True,
        )

    def _spec(self, number: int, port: int, writer_port: int) -> ServerSpec:
        settings = {}
        if number:
            words = f"host=127.0.0.1 port={writer_port} user=rdsadmin password={self.password}"
            settings["primary_conninfo"] = f"{words} application_name=reader{number}"
        return ServerSpec(
            name=f"{self.folder.parent.name[:8]}-hand-{number}",
            root=self.folder,
            data=self.folder / f"data{number}",
            port=port,
            settings=settings,
        )

    def _copy_and_start(self, spec: ServerSpec) -> None:
        self.runtime.copy_tree(self.data, spec.data)
        self.runtime.write(spec.data / "pg_hba.conf", HBA)
        if spec.settings:
            self.runtime.write(spec.data / "standby.signal", "")
        self.servers.append(self.runtime.start(spec))


def three_servers(home: Home) -> float:
    """Seconds from nothing to three servers by hand, both readers streaming. Median of three."""
    took = []
    for _ in range(ROUNDS):
        hand = ByHand(home)
        began = time.perf_counter()
        with hand.running():
            for number in (0, 1):
                with hand.connect(number) as connection:
                    connection.execute("SELECT 1")
            took.append(time.perf_counter() - began)
    return median(took)


def promote(home: Home) -> float:
    """Seconds that PostgreSQL's own pg_promote() takes on a reader whose writer was killed. Median of three."""
    took = []
    for _ in range(ROUNDS):
        hand = ByHand(home)
        with hand.running(), hand.connect(1) as connection:
            next(server for server in hand.servers if server.spec.name.endswith("0")).kill()
            took.append(seconds_of(lambda: connection.execute("SELECT pg_promote()")))
    return median(took)


# The volume's floor: PostgreSQL with its own settings and six `pg_receivewal --synchronous`, without a region.
#
# A quorum's cost depends on the machine, too: on the flushes of its disk, and on the processors for six receivers.
# This floor shows how much of the cost is the machine's.

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench

QUORUM = f"fsync = off\nsynchronous_standby_names = '{QUORUM_COMMIT_STANDBYS}'\n"
IN_SYNC = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn = sent_lsn"


def stock_commits_per_second(bench: Bench, clients: int) -> tuple[float, float]:
    """Medians of `pgbench -N` in alternating slices: with a quorum of log copies, and with one local flush."""
    hand = ByHand(bench.home)
    runtime, root = hand.runtime, hand.folder
    spec = ServerSpec(
        name=f"{root.parent.name[:8]}-stock", root=root, data=root / "data", port=find_free_port()
    )
    # By default, this role of the template doesn't wait for the copies.
    waits = {"PGOPTIONS": "-c synchronous_commit=on"}
    login = Login("127.0.0.1", spec.port, "rdsadmin", hand.password, waits)
    words = f"host=127.0.0.1 port={spec.port} user={login.user} password={login.password}"
    configuration = spec.data / "postgresql.conf"
    runtime.make_folder(root)
    runtime.copy_tree(hand.data, spec.data)
    runtime.write(spec.data / "pg_hba.conf", HBA)
    runtime.write(configuration, QUORUM)
    server = runtime.start(spec)
    receivers: list[BackgroundTool] = []
    try:
        for name in NODE_NAMES:
            runtime.make_folder(root / name)
            command = ("pg_receivewal", f"--dbname={words} application_name={name}", "--synchronous")
            receivers.append(
                runtime.start_background_tool(
                    BackgroundToolSpec(zone=f"az-{name[0]}", root=root, folder=root / name, command=command)
                )
            )
        with psycopg.connect(f"{words} dbname=postgres", autocommit=True) as administrator:

            def take(text: str, fsync: str) -> None:
                configuration.write_text(text, encoding="utf-8")
                administrator.execute("SELECT pg_reload_conf()")
                wait_or_raise(
                    lambda: administrator.execute("SHOW fsync").fetchone() == (fsync,), "it has reloaded"
                )
                wait_or_raise(
                    lambda: administrator.execute(IN_SYNC).fetchone() == (len(NODE_NAMES),),
                    "the copies are in sync",
                )

            make_tables(login)
            modes = [(QUORUM, "off"), (LOCAL, "on")]
            found: dict[str, list[float]] = {QUORUM: [], LOCAL: []}
            for _ in range(SLICES):
                for text, fsync in modes:
                    take(text, fsync)
                    found[text].append(commits(login, clients))
                modes.reverse()
    finally:
        for receiver in receivers:
            receiver.kill()
        server.kill()
        runtime.remove_tree(root)
    return median(found[QUORUM]), median(found[LOCAL])

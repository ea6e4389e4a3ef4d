"""Measures the storage nodes' memory, and the rate of quorum commits with and without faults.

Unlike most benchmarks, these run on disk, because flushes in memory would cost nothing.
"""

from __future__ import annotations

import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING

import psutil
import psycopg

from aurora_lab.cli.bench.baselines import PG_HBA_CONF, ManualCluster
from aurora_lab.cli.bench.pgbench import (
    PgbenchLogin,
    build_tls_login,
    parse_tps,
    router_and_server_addresses,
    run_pgbench,
)
from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.controlplane.state.identity import load_identity
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.dataplane.connections import connect
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, QUORUM_COMMIT_STANDBYS
from aurora_lab.emulator.runtime.base import BackgroundTool, BackgroundToolSpec, ServerSpec
from aurora_lab.testing.cluster import ProgramCluster

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import BenchRegion


SLICES = 8
SLICE_SECONDS = 2
FAILED_AZ_NODES = ("b1", "b2")
"""The storage nodes of one AZ."""
SLOW_NODE = "c1"
RUNNING_SECONDS = 0.05
PAUSED_SECONDS = 0.2
"""The slow node is paused for four fifths of the time."""
LOCAL_FLUSH_SETTINGS = "fsync = on\nsynchronous_standby_names = ''\n"
"""The writer flushes its WAL locally and waits for no quorum. The storage nodes still receive the WAL."""

QUORUM_SETTINGS = f"fsync = off\nsynchronous_standby_names = '{QUORUM_COMMIT_STANDBYS}'\n"
COUNT_IN_SYNC_SQL = (
    "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn = sent_lsn"
)


def measure_commit_rates(bench: BenchRegion, clients: int) -> tuple[list[float], ...]:
    """Return the rates of `pgbench -N` (one small transaction per commit), bypassing the router.

    Four modes run in alternating slices: quorum commit, local flush, one AZ down, and one slow node. All keep the
    same six WAL copies on the same disk.
    """
    with bench.temporary_cluster(1) as cluster:
        runner = _PgbenchRunner(cluster, clients)
        modes: list[tuple[Callable[[], AbstractContextManager[None]], list[float]]] = [
            (nullcontext, []),
            (runner.local_flush, []),
            (lambda: _az_down(cluster), []),
            (lambda: _slow_node(cluster), []),
        ]
        for number in range(SLICES):
            # A slice leaves work for the next one (dirty pages, a checkpoint), so every other round runs backward.
            for mode, rates in reversed(modes) if number % 2 else modes:
                with mode():
                    rates.append(runner.run_slice())
                cluster.wait_until_healthy()
    return tuple(rates for _, rates in modes)


def init_pgbench_tables(login: PgbenchLogin) -> None:
    run_pgbench(login, "-i", "-s", "10", "-q")


def run_commit_slice(login: PgbenchLogin, clients: int) -> float:
    """Run pgbench for one slice, and return the commits per second."""
    return parse_tps(run_pgbench(login, "-N", "-c", str(clients), "-T", str(SLICE_SECONDS)))


def filesystem_type() -> str:
    """Return the type of the file system on which commits are measured."""
    folder = Path(tempfile.gettempdir()).resolve()
    mounts = [item for item in psutil.disk_partitions(all=True) if folder.is_relative_to(item.mountpoint)]
    return max(mounts, key=lambda item: len(item.mountpoint)).fstype if mounts else "unknown"


def measure_storage_node_memory(bench: BenchRegion) -> int:
    """Return the total PSS in bytes of an idle cluster's six storage nodes."""
    with bench.temporary_cluster(1) as cluster:
        return sum(int(node["memory_bytes"]) for node in cluster.status()["volume"]["nodes"])


class _PgbenchRunner:
    """Runs pgbench directly against one writer, bypassing the router."""

    def __init__(self, cluster: ProgramCluster, clients: int) -> None:
        _, server = router_and_server_addresses(cluster)
        self._login = build_tls_login(cluster, server)
        self._clients = clients
        with closing(Store(cluster.home.state)) as store:
            password = load_identity(store).superuser_password
        self._admin_connection = connect(server, password)
        ((file,),) = self._admin_connection.execute("SHOW config_file").fetchall()
        self._config_file = Path(file)
        init_pgbench_tables(self._login)

    def run_slice(self) -> float:
        return run_commit_slice(self._login, self._clients)

    @contextmanager
    def local_flush(self) -> Iterator[None]:
        """Make the writer flush locally, as it would without a volume."""
        original = self._config_file.read_text(encoding="utf-8")
        self._reload_config(original + LOCAL_FLUSH_SETTINGS, "on")
        try:
            yield
        finally:
            self._reload_config(original, "off")

    def _reload_config(self, text: str, fsync: str) -> None:
        self._config_file.write_text(text, encoding="utf-8")
        self._admin_connection.execute("SELECT pg_reload_conf()")
        wait_or_raise(
            lambda: self._admin_connection.execute("SHOW fsync").fetchone() == (fsync,),
            f"the writer has fsync = {fsync}",
        )


@contextmanager
def _az_down(cluster: ProgramCluster) -> Iterator[None]:
    for node in FAILED_AZ_NODES:
        cluster.inject_fault("storage-node", node, "kill")
    try:
        yield
    finally:
        for node in FAILED_AZ_NODES:
            cluster.inject_fault("storage-node", node, "undo")


@contextmanager
def _slow_node(cluster: ProgramCluster) -> Iterator[None]:
    done = threading.Event()

    def pause_repeatedly() -> None:
        while not done.wait(RUNNING_SECONDS):
            cluster.inject_fault("storage-node", SLOW_NODE, "pause")
            done.wait(PAUSED_SECONDS)
            cluster.inject_fault("storage-node", SLOW_NODE, "undo")

    thread = threading.Thread(target=pause_repeatedly)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def measure_stock_commit_rates(bench: BenchRegion, clients: int) -> tuple[list[float], list[float]]:
    """Return the rates of `pgbench -N` on stock PostgreSQL, with a quorum and with a local flush.

    This is the volume's baseline: default settings and six `pg_receivewal --synchronous`, without a region. It shows
    how much of a quorum's cost comes from this machine: its disk flushes, and the CPU time of six receivers.
    """
    manual = ManualCluster(bench.home)
    runtime = manual.runtime
    root = manual.folder
    spec = ServerSpec(
        name=f"{root.parent.name[:8]}-stock", root=root, data=root / "data", port=find_free_port()
    )
    # The template configures rdsadmin not to wait for the quorum, so turn synchronous commit back on.
    variables = {"PGOPTIONS": "-c synchronous_commit=on"}
    login = PgbenchLogin("127.0.0.1", spec.port, "rdsadmin", manual.password, variables)
    conninfo = f"host=127.0.0.1 port={spec.port} user={login.user} password={login.password}"
    configuration = spec.data / "postgresql.conf"
    runtime.make_folder(root)
    runtime.copy_tree(manual.template_dir, spec.data)
    runtime.write(spec.data / "pg_hba.conf", PG_HBA_CONF)
    runtime.write(configuration, QUORUM_SETTINGS)
    server = runtime.start(spec)
    receivers: list[BackgroundTool] = []
    try:
        for name in NODE_NAMES:
            runtime.make_folder(root / name)
            command = ("pg_receivewal", f"--dbname={conninfo} application_name={name}", "--synchronous")
            receivers.append(
                runtime.start_background_tool(
                    BackgroundToolSpec(zone=f"az-{name[0]}", root=root, folder=root / name, command=command)
                )
            )
        with psycopg.connect(f"{conninfo} dbname=postgres", autocommit=True) as admin:

            def reload_config(text: str, fsync: str) -> None:
                configuration.write_text(text, encoding="utf-8")
                admin.execute("SELECT pg_reload_conf()")
                wait_or_raise(
                    lambda: admin.execute("SHOW fsync").fetchone() == (fsync,), "the server has reloaded"
                )
                wait_or_raise(
                    lambda: admin.execute(COUNT_IN_SYNC_SQL).fetchone() == (len(NODE_NAMES),),
                    "the copies are in sync",
                )

            init_pgbench_tables(login)
            modes = [(QUORUM_SETTINGS, "off"), (LOCAL_FLUSH_SETTINGS, "on")]
            rates: dict[str, list[float]] = {QUORUM_SETTINGS: [], LOCAL_FLUSH_SETTINGS: []}
            for _ in range(SLICES):
                for text, fsync in modes:
                    reload_config(text, fsync)
                    rates[text].append(run_commit_slice(login, clients))
                modes.reverse()
    finally:
        for receiver in receivers:
            receiver.kill()
        server.kill()
        runtime.remove_tree(root)
    return rates[QUORUM_SETTINGS], rates[LOCAL_FLUSH_SETTINGS]

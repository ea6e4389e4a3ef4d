"""Measures the storage nodes' memory, and the rate of quorum commits.

Unlike most benchmarks, these run on disk, because flushes in memory would cost nothing.
"""

import tempfile
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, nullcontext
from functools import partial
from pathlib import Path
from statistics import median

import psutil

from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.controlplane.state.identity import load_identity
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.dataplane.connections import connect
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, QUORUM_COMMIT_STANDBYS
from aurora_lab.harness.bench import pgbench
from aurora_lab.harness.bench.baselines import COUNT_STREAMING_SQL, ManualCluster
from aurora_lab.harness.bench.measuring import alternate
from aurora_lab.harness.bench.region import BenchRegion
from aurora_lab.harness.bench.report import MEBIBYTE, ResultRow, compare_rates, ratio_noise

SLICES = 6
LOCAL_FLUSH_SETTINGS = "fsync = on\nsynchronous_standby_names = ''\n"
"""The writer flushes its WAL locally and waits for no quorum. The storage nodes still receive the WAL."""
QUORUM_SETTINGS = f"fsync = off\nsynchronous_standby_names = '{QUORUM_COMMIT_STANDBYS}'\n"
COUNT_IN_SYNC_SQL = f"{COUNT_STREAMING_SQL} AND flush_lsn = sent_lsn"
LOCAL_FLUSH_LABEL = "one local flush, six copies attached"


def measure_volume(bench: BenchRegion) -> Iterator[ResultRow]:
    """Compare a cluster with stock PostgreSQL that has default settings and six `pg_receivewal --synchronous`.

    That shows how much of a quorum's cost comes from this machine: its flushes, and the CPU time of six receivers.
    """
    cluster = bench.create_cluster(1)
    with closing(Store(bench.home.state)) as store:
        password = load_identity(store).superuser_password
    with closing(ManualCluster(bench.home)) as manual, ExitStack() as sessions:
        lab = _Writer(sessions, pgbench.server_port(cluster), password, pgbench.direct_conninfo(cluster))
        port = find_free_port()
        manual.start_server(port, port, QUORUM_SETTINGS)
        receivers = [manual.start_wal_receiver(name, port) for name in NODE_NAMES]
        # The template configures rdsadmin not to wait for the quorum, so turn synchronous commit back on.
        conninfo = f"{manual.conninfo(port)} dbname=postgres options=-csynchronous_commit=on"
        stock = _Writer(sessions, port, manual.password, conninfo)

        nodes = sum(node["memory_bytes"] for node in cluster.status()["volume"]["nodes"]) / MEBIBYTE
        by_hand = sum(receiver.memory_bytes() for receiver in receivers) / MEBIBYTE
        label = "memory (PSS) of the six storage nodes"
        yield ResultRow(label, nodes, "MiB", by_hand, "six pg_receivewal", at_most=1.25)

        for clients, min_ratio in ((1, 0.85), (8, 1.0)):
            rates = alternate(
                partial(lab.measure_commits, clients),
                partial(lab.measure_commits, clients, lab.local_flush),
                partial(stock.measure_commits, clients),
                partial(stock.measure_commits, clients, stock.local_flush),
                rounds=SLICES,
            )
            label = f"commits to 4 of 6 WAL copies on {_filesystem_type()}, `pgbench -N -c {clients}`"
            yield from compare_commits(label, rates, min_ratio)


def compare_commits(label: str, rates: list[list[float]], min_ratio: float) -> Iterator[ResultRow]:
    quorum, local, stock_quorum, stock_local = rates
    # Six senders and six receivers compete with the clients for the processors. On a small machine, that keeps stock
    # PostgreSQL below the target, too, and then the lab only has to match it.
    target = min(min_ratio, median(stock_quorum) / median(stock_local))
    target_noise = ratio_noise(stock_quorum, stock_local) if target < min_ratio else 0.0
    yield compare_rates(label, quorum, local, LOCAL_FLUSH_LABEL, target, target_noise=target_noise)
    yield compare_rates("the same, stock PostgreSQL", stock_quorum, stock_local, LOCAL_FLUSH_LABEL)


class _Writer:
    """A server that commits to a quorum of six WAL copies. pgbench reaches it at `conninfo`, without the router."""

    def __init__(self, sessions: ExitStack, port: int, admin_password: str, conninfo: str) -> None:
        self._conninfo = conninfo
        self._admin = sessions.enter_context(connect(("127.0.0.1", port), admin_password))
        ((file,),) = self._admin.execute("SHOW config_file").fetchall()
        self._config_file = Path(file)
        pgbench.run_pgbench(conninfo, pgbench.INIT_OPTIONS)

    def measure_commits(
        self, clients: int, mode: Callable[[], AbstractContextManager[None]] = nullcontext
    ) -> float:
        """Return the rate of one slice, with one small transaction per commit."""
        self._wait_for(COUNT_IN_SYNC_SQL, len(NODE_NAMES))
        with mode():
            return pgbench.measure_tps(self._conninfo, f"-N -c {clients} -T 1")

    @contextmanager
    def local_flush(self) -> Iterator[None]:
        original = self._config_file.read_text(encoding="utf-8")
        self._reload_config(original + LOCAL_FLUSH_SETTINGS, "on")
        yield
        self._reload_config(original, "off")

    def _reload_config(self, text: str, fsync: str) -> None:
        self._config_file.write_text(text, encoding="utf-8")
        self._admin.execute("SELECT pg_reload_conf()")
        self._wait_for("SHOW fsync", fsync)

    def _wait_for(self, query: str, value: object) -> None:
        wait_or_raise(
            lambda: self._admin.execute(query.encode()).fetchone() == (value,), f"{query} returns {value}"
        )


def _filesystem_type() -> str:
    """Return the type of the file system on which commits are measured."""
    folder = Path(tempfile.gettempdir()).resolve()
    mounts = [item for item in psutil.disk_partitions(all=True) if folder.is_relative_to(item.mountpoint)]
    return max(mounts, key=lambda item: len(item.mountpoint)).fstype if mounts else "unknown"

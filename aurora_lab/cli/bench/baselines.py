"""Baselines for the benchmarks: the same work done without the lab."""

from __future__ import annotations

import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from statistics import median

import psycopg

from aurora_lab.cli.bench.region import time_call
from aurora_lab.common.home import Home
from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime.base import Runtime, Server, ServerSpec
from aurora_lab.emulator.runtime.select import select_runtime

ROUNDS = 3
TIMEOUT_SECONDS = 60.0

HTTP_SERVER_SCRIPT = """
import http.server, sys
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
print(server.server_port, flush=True)
server.serve_forever()
"""

PG_HBA_CONF = "host all all samenet scram-sha-256\nhost replication all samenet scram-sha-256\n"


def time_http_server_start() -> float:
    """Return the median seconds until a bare Python HTTP server in a new process is listening."""
    durations = []
    for _ in range(ROUNDS):
        started = time.perf_counter()
        process = subprocess.Popen([sys.executable, "-c", HTTP_SERVER_SCRIPT], stdout=subprocess.PIPE)
        assert process.stdout is not None
        process.stdout.readline()
        durations.append(time.perf_counter() - started)
        process.kill()
        process.wait()
        process.stdout.close()
    return median(durations)


class ManualCluster:
    """A writer and two readers, started from the region's template but without a region."""

    def __init__(self, home: Home) -> None:
        self.runtime: Runtime
        self.runtime, _ = select_runtime("embedded", home.folder)
        template = PostgreSqlTemplate(self.runtime, home.data / "template")
        self.template_dir = template.ensure_data_dir()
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
                "the manually started readers are streaming",
                TIMEOUT_SECONDS,
            )

    def connect(self, number: int) -> psycopg.Connection[tuple[object, ...]]:
        """Connect directly to server `number`. The writer is 0."""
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
            conninfo = f"host=127.0.0.1 port={writer_port} user=rdsadmin password={self.password}"
            settings["primary_conninfo"] = f"{conninfo} application_name=reader{number}"
        return ServerSpec(
            name=f"{self.folder.parent.name[:8]}-hand-{number}",
            root=self.folder,
            data=self.folder / f"data{number}",
            port=port,
            settings=settings,
        )

    def _copy_and_start(self, spec: ServerSpec) -> None:
        self.runtime.copy_tree(self.template_dir, spec.data)
        self.runtime.write(spec.data / "pg_hba.conf", PG_HBA_CONF)
        if spec.settings:
            self.runtime.write(spec.data / "standby.signal", "")
        self.servers.append(self.runtime.start(spec))


def time_manual_cluster_start(home: Home) -> float:
    """Return the median seconds to start three servers by hand, until both readers are streaming."""
    durations = []
    for _ in range(ROUNDS):
        manual = ManualCluster(home)
        started = time.perf_counter()
        with manual.running():
            for number in (0, 1):
                with manual.connect(number) as connection:
                    connection.execute("SELECT 1")
            durations.append(time.perf_counter() - started)
    return median(durations)


def time_pg_promote(home: Home) -> float:
    """Return the median seconds that pg_promote() takes on a reader whose writer was killed."""
    durations = []
    for _ in range(ROUNDS):
        manual = ManualCluster(home)
        with manual.running(), manual.connect(1) as connection:
            next(server for server in manual.servers if server.spec.name.endswith("0")).kill()
            durations.append(time_call(lambda: connection.execute("SELECT pg_promote()")))
    return median(durations)

"""Baselines for the benchmarks: the same work done without the lab."""

import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

from aurora_lab.common.home import Home
from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.dataplane.configuration import format_conninfo, render_passfile
from aurora_lab.emulator.dataplane.connections import connect
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime.base import BackgroundTool, BackgroundToolSpec, Server, ServerSpec
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.harness.bench.measuring import background_process, time_call

HTTP_SERVER_SCRIPT = """
import http.server, sys
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
print(server.server_port, flush=True)
server.serve_forever()
"""
PG_HBA_CONF = "host all all samenet scram-sha-256\nhost replication all samenet scram-sha-256\n"
COUNT_STREAMING_SQL = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
THREE_SERVERS = "three servers by hand"


class ManualCluster:
    """Servers that are started from the region's template, but without a region. `close` removes them."""

    def __init__(self, home: Home) -> None:
        self._runtime = EmbeddedRuntime()
        template = PostgreSqlTemplate(self._runtime, home.data / "template")
        self._template_dir = template.ensure_data_dir()
        self.password = template.metadata().password
        self._folder = home.data / "by-hand"
        self._runtime.make_folder(self._folder)
        self._runtime.write(self._folder / "pgpass", render_passfile({"rdsadmin": self.password}))
        self._processes: list[Server | BackgroundTool] = []

    def close(self) -> None:
        for process in self._processes:
            process.kill()
        self._runtime.remove_tree(self._folder)

    def conninfo(self, port: int) -> str:
        return format_conninfo(host="127.0.0.1", port=port, user="rdsadmin", passfile=self._folder / "pgpass")

    def start_three_servers(self) -> list[Server]:
        """Return a writer and two readers, once both readers are streaming and one has answered."""
        ports: list[int] = []
        for _ in range(3):
            ports.append(find_free_port(ports))
        with ThreadPoolExecutor(3) as threads:
            servers = list(threads.map(partial(self.start_server, ports[0]), ports))
        with connect(servers[0].address, self.password) as writer:
            wait_or_raise(
                lambda: writer.execute(COUNT_STREAMING_SQL).fetchone() == (2,),
                "the manually started readers are streaming",
            )
        connect(servers[1].address, self.password).close()
        return servers

    def start_server(self, writer_port: int, port: int, configuration: str = "") -> Server:
        """Start the writer if both ports are the same, and otherwise a reader. `configuration` replaces the lab's."""
        data = self._folder / str(port)
        self._runtime.copy_tree(self._template_dir, data)
        self._runtime.write(data / "pg_hba.conf", PG_HBA_CONF)
        if configuration:
            self._runtime.write(data / "postgresql.conf", configuration)
        settings = {}
        if port != writer_port:
            self._runtime.write(data / "standby.signal", "")
            settings["primary_conninfo"] = self.conninfo(writer_port)
        server = self._runtime.start(ServerSpec(f"by-hand-{port}", self._folder, data, port, settings))
        self._processes.append(server)
        return server

    def start_wal_receiver(self, name: str, port: int) -> BackgroundTool:
        folder = self._folder / name
        self._runtime.make_folder(folder)
        command = (
            "pg_receivewal",
            f"--dbname={self.conninfo(port)} application_name={name}",
            "--synchronous",
        )
        spec = BackgroundToolSpec(zone=f"az-{name[0]}", root=self._folder, folder=folder, command=command)
        receiver = self._runtime.start_background_tool(spec)
        self._processes.append(receiver)
        return receiver


def time_http_server_start() -> float:
    """Return the seconds until a bare Python HTTP server in a new process is listening."""
    started = time.perf_counter()
    with background_process([sys.executable, "-c", HTTP_SERVER_SCRIPT], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        return time.perf_counter() - started


def time_manual_cluster_start(home: Home) -> float:
    with closing(ManualCluster(home)) as manual:
        return time_call(manual.start_three_servers)


def time_manual_failover(home: Home) -> float:
    """Return the seconds to promote a reader whose writer was killed, and to start a reader in its place.

    pg_promote() alone would be no baseline: it polls every 0.1 s, and so takes that long on any machine.
    """
    with closing(ManualCluster(home)) as manual:
        writer, reader, _ = manual.start_three_servers()
        with connect(reader.address, manual.password) as connection:
            writer.kill()
            promotion = time_call(connection.execute, "SELECT pg_promote()")
        return promotion + time_call(manual.start_server, reader.spec.port, find_free_port())

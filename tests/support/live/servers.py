"""Plain PostgreSQL servers for the runtimes' tests, copied from one template and queried with psycopg."""

import secrets
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psycopg

from aurora_lab.emulator.runtime.base import Runtime, Server, ServerSpec
from aurora_lab.emulator.runtime.containers import ContainerRuntime
from support.live.ports import reserve_port

USER = "rdsadmin"
INITDB_OPTIONS = (
    "-U",
    USER,
    "-E",
    "UTF8",
    "--no-locale",
    "--no-sync",
    "--no-instructions",
    "--wal-segsize=1",
)
TRUST_HBA = "host all all all trust\nhost replication all all trust\n"
LEARNER_VARIABLES = {
    "PGPASSWORD": "the-learners",
    "PGHOSTADDR": "127.0.0.254",
    "AWS_SECRET_ACCESS_KEY": "the-learners",
}
"""Variables of a learner's environment that no server may see."""
EXTRA_CONFIGURATION = "\nmax_wal_size = 64MB\nwal_retrieve_retry_interval = 100ms\nlog_min_messages = info\n"


@dataclass
class ServerFactory:
    """Prepares data directories and server specs in one cluster folder on one runtime."""

    runtime: Runtime
    root: Path
    template: Path
    unique_id: str = field(default_factory=lambda: secrets.token_hex(4))

    @property
    def home(self) -> Path:
        """The home that another process must give its runtime to join the same network."""
        return self.runtime.home if isinstance(self.runtime, ContainerRuntime) else self.root

    def spec(self, name: str, port: int | None = None) -> ServerSpec:
        """Return the spec of a server with a name that is unique to this test. Its data need not exist yet."""
        return ServerSpec(f"t{self.unique_id}-{name}", self.root, self.root / name, port or reserve_port())

    def prepare_primary(self, name: str = "a") -> ServerSpec:
        """Copy the template to a new data directory, and return its server's spec."""
        spec = self.spec(name)
        self.runtime.copy_tree(self.template, spec.data)
        return spec

    def prepare_standby(self, primary: Server, name: str = "b", *options: str) -> ServerSpec:
        """Take a base backup of `primary`, and return the spec of a standby on it."""
        spec = self.spec(name)
        host, port = primary.peer_address
        target = ("-h", host, "-p", str(port), "-U", USER, "-D", str(spec.data))
        self.runtime.run_tool(
            self.root, "pg_basebackup", *target, "-R", "--no-sync", "--checkpoint=fast", *options
        )
        return spec


@dataclass(frozen=True)
class SharedServer:
    """A running server, and the factory that prepared it."""

    factory: ServerFactory
    server: Server


def connect(server: Server, **options: Any) -> psycopg.Connection[Any]:
    host, port = server.address
    return psycopg.connect(
        host=host,
        hostaddr=host,
        port=port,
        user=USER,
        dbname="postgres",
        sslmode="disable",
        connect_timeout=10,
        autocommit=True,
        **options,
    )


def query_value(server: Server, sql: str) -> Any:
    """Return the first column of the first row, or None if there is no row."""
    with connect(server) as connection:
        cursor = connection.execute(sql)
        row = cursor.fetchone() if cursor.description else None
        return row[0] if row else None

"""Connects the unmodified AWS Advanced Python Wrapper to a region under test."""

import json
import subprocess
import sys
from typing import Any

from support import SCRIPTS_FOLDER
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion

INSTANCE_ID_SQL = "SELECT aurora_db_instance_identifier()"


class AwsWrapperClient:
    """A connection through the AWS Advanced Python Wrapper and psycopg, in a subprocess."""

    def __init__(self, region: LocalRegion, host: str, plugins: str | None = None, **overrides: Any) -> None:
        options: dict[str, Any] = {
            "host": host,
            "hostaddr": region.info.address,
            "port": region.info.port,
            "user": MASTER_USERNAME,
            "password": PASSWORD,
            "dbname": "postgres",
            "sslmode": "verify-full",
            "sslrootcert": str(region.home.ca_file),
            "failover_timeout_sec": 30,
            "autocommit": True,
        }
        if plugins is not None:
            options["plugins"] = plugins
        options.update(overrides)
        program = SCRIPTS_FOLDER / "aws_wrapper_client.py"
        self.process = subprocess.Popen(
            [sys.executable, str(program)],
            # Some plugins call the AWS API.
            env=region.environment(),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self._send_command(options) == {"row": "connected"}

    def _send_command(self, command: dict[str, Any]) -> dict[str, Any]:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        self.process.stdin.write(json.dumps(command) + "\n")
        self.process.stdin.flush()
        reply: dict[str, Any] = json.loads(self.process.stdout.readline())
        return reply

    def query(self, sql: str) -> Any:
        """Return the statement's first row, or the name of the exception that the driver raised."""
        reply = self._send_command({"ask": sql})
        return reply.get("error") or reply["row"]

    def set_read_only(self, read_only: bool) -> None:
        assert self._send_command({"read_only": read_only}) == {"row": None}

    def close(self) -> None:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        self.process.stdin.close()
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.process.stdout.close()

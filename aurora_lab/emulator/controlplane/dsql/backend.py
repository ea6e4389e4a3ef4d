"""The relay's connection to a DSQL cluster's PostgreSQL server, at the level of the wire protocol."""

from contextlib import suppress

from aurora_lab.emulator.controlplane.pgwire.login import open_session, send_cancel_request
from aurora_lab.emulator.controlplane.pgwire.messages import (
    ClosedError,
    RefusedError,
    encode_cstring,
    read_data_rows,
)
from aurora_lab.emulator.dataplane.connections import Address

ISOLATION_OPTION = "-c default_transaction_isolation=repeatable\\ read"
"""Sets DSQL's only isolation level (FACTS 10.7). It is appended after the client's options, to override them."""
IDLE = b"I"
IN_TRANSACTION = b"T"
FAILED = b"E"


class BackendConnection:
    """One client session's connection to the server."""

    def __init__(self, address: Address, user: str, password: str, startup_params: dict[str, str]) -> None:
        """`startup_params` has the client's other startup parameters. Raises RefusedError."""
        startup = {
            "client_encoding": "utf8",
            **startup_params,
            "user": user,
            "database": "postgres",
            "options": f"{startup_params.get('options', '')} {ISOLATION_OPTION}".strip(),
        }
        try:
            self.channel, messages = open_session(address, startup, password, encrypted=False)
        except (ClosedError, OSError) as error:
            raise RefusedError("57P03", "the cluster is not accepting connections", str(error)) from error
        self.address = address
        self._cancel_key = messages[b"K"][0]
        self.parameters = messages.get(b"S", [])
        """The bodies of the ParameterStatus messages to forward to the client."""
        self.pid = int.from_bytes(self._cancel_key[:4], "big")
        self.status = IDLE

    def send_and_flush(self, kind: bytes, body: bytes = b"") -> None:
        """Send a message, and make the server respond at once."""
        self.channel.queue_message(kind, body)
        if kind not in (b"Q", b"S"):
            self.channel.queue_message(b"H")
        self.channel.flush()

    def read_message(self) -> tuple[bytes, bytes]:
        """Return the type and body of the server's next message. Raise ClosedError if the connection has ended."""
        try:
            kind, body = self.channel.read_message()
        except OSError as error:
            raise ClosedError from error
        if kind == b"Z":
            self.status = body
        return kind, body

    def execute(self, sql: str) -> list[list[str | None]]:
        """Run a statement on behalf of the relay, and return its rows. Raises RefusedError."""
        self.send_and_flush(b"Q", encode_cstring(sql))
        return [_parse_data_row(body) for body in read_data_rows(self.read_message)]

    def cancel(self) -> None:
        send_cancel_request(self.address, self._cancel_key)

    def close(self) -> None:
        with suppress(OSError):
            self.channel.queue_message(b"X")
            self.channel.flush()
        self.channel.connection.close()


def _parse_data_row(body: bytes) -> list[str | None]:
    row: list[str | None] = []
    position = 2
    for _ in range(int.from_bytes(body[:2], "big")):
        length = int.from_bytes(body[position : position + 4], "big", signed=True)
        position += 4
        row.append(None if length < 0 else body[position : position + length].decode())
        position += max(length, 0)
    return row

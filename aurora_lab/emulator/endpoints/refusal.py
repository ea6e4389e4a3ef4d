"""The errors with which the router refuses a connection: a PostgreSQL ErrorResponse, inside TLS if needed.

The SQLSTATEs are chosen for how clients react to them. On 57P03 (cannot_connect_now), libpq tries the next host in
its list, and the AWS drivers assume a network failure. Both are right for an instance that doesn't respond, or
doesn't exist.
"""

import ssl
from dataclasses import dataclass, replace
from enum import StrEnum
from pathlib import Path

from aurora_lab.emulator.endpoints.client_hello import MAX_BUFFERED_BYTES
from aurora_lab.emulator.endpoints.dns import NoTargetError, Target, UnknownNameError
from aurora_lab.emulator.endpoints.handshake import (
    ClientDisconnected,
    HandshakeParser,
    PlainStartup,
    ProtocolViolation,
)
from aurora_lab.emulator.endpoints.names import parse_host_name
from aurora_lab.emulator.endpoints.peers import access_denied_message

ALPN_PROTOCOL = "postgresql"

# The fatal alert decode_error (RFC 8446, 6), the only possible response to a malformed ClientHello.
DECODE_ERROR_ALERT = bytes([21, 3, 1, 0, 2, 2, 50])


class RefusalReason(StrEnum):
    """The values are the keys of `RouterStatistics.refused`."""

    UNAUTHORIZED_USER = "another user of the machine"
    NO_TLS = "no TLS"
    NO_SERVER_NAME = "no server name"
    UNKNOWN_NAME = "unknown name"
    NO_TARGET = "nothing behind the name"
    WRONG_PORT = "endpoint on another port"
    NOT_ACCEPTING = "instance not accepting connections"
    BLOCKED = "blocked by a security group"
    BACKEND_WITHOUT_TLS = "instance without TLS"
    PROTOCOL_VIOLATION = "protocol violation"
    HANDSHAKE_TIMEOUT = "opening too slow"
    TOO_MANY_CONNECTIONS = "too many connections"


@dataclass(frozen=True, slots=True)
class Refusal:
    """One refused connection: the fields of PostgreSQL's ErrorResponse. The severity is always FATAL."""

    reason: RefusalReason
    sqlstate: str
    message: str
    hint: str = ""

    def encode(self) -> bytes:
        """Return the ErrorResponse in wire format."""
        fields = {"S": "FATAL", "V": "FATAL", "C": self.sqlstate, "M": self.message, "H": self.hint}
        body = b"".join(
            kind.encode() + text.replace("\0", "").encode() + b"\0" for kind, text in fields.items() if text
        )
        return b"E" + (len(body) + 5).to_bytes(4, "big") + body + b"\0"


def tls_required_error(startup: PlainStartup, client_host: str) -> Refusal:
    """Refuse a client without TLS, with the message of a server that requires TLS (FACTS 3.27)."""
    user = startup.parameters.get("user", "")
    database = startup.parameters.get("database") or user
    return Refusal(
        RefusalReason.NO_TLS,
        "28000",
        f'no pg_hba.conf entry for host "{client_host}", user "{user}", database "{database}", no encryption',
        "Connect with TLS: use sslmode=verify-full, or at least sslmode=require.",
    )


def unroutable_plaintext_error(startup: PlainStartup, client_host: str) -> Refusal:
    """Refuse a client without TLS at the shared address, where only TLS tells which endpoint it wants.

    The cluster is unknown, so the hint must be right for either value of `rds.force_ssl`.
    """
    refusal = tls_required_error(startup, client_host)
    hint = (
        f"{refusal.hint} AWS requires TLS too, unless rds.force_ssl is 0. If it is 0, only the lab's shared address "
        "needs TLS: unset PGHOSTADDR, and use the address that `aurora-lab hosts` prints."
    )
    return replace(refusal, hint=hint)


def unauthorized_user_error(uid: int) -> Refusal:
    """Refuse another Unix user, who could otherwise log in with a master password from the lessons."""
    return Refusal(RefusalReason.UNAUTHORIZED_USER, "28000", *access_denied_message(uid))


def missing_sni_error() -> Refusal:
    """Refuse a TLS client without a server name (SNI). Its host is an IP address, or the client is too old."""
    return Refusal(
        RefusalReason.NO_SERVER_NAME,
        "08004",
        "unable to accept connection, sni was not received",
        (
            "Use the endpoint's name as the host, not an IP address: host=NAME.cluster-ID.REGION.rds.amazonaws.com, "
            "as shown by `aws rds describe-db-clusters` (you can leave PGHOSTADDR set). If your client cannot send "
            "that name (pgloader, or libpq before 14), unset PGHOSTADDR and connect to the endpoint's own address, "
            "which `aurora-lab hosts` prints."
        ),
    )


def unknown_name_error(error: UnknownNameError) -> Refusal:
    """Refuse an unknown endpoint, with the message that the client itself would print with real DNS."""
    if error.existing:
        hint = "Check the name. Existing endpoints: " + ", ".join(error.existing) + "."
    else:
        hint = "This region has no endpoints yet. Create a cluster first, with `aws rds create-db-cluster`."
    if parse_host_name(error.name) is None:
        hint = "Endpoint names look like NAME.cluster-ID.REGION.rds.amazonaws.com. " + hint
    message = f'could not translate host name "{error.name}" to address: Name or service not known'
    return Refusal(RefusalReason.UNKNOWN_NAME, "57P03", message, hint)


def no_target_error(error: NoTargetError) -> Refusal:
    return Refusal(RefusalReason.NO_TARGET, "57P03", f"no instance is behind {error.name} now: {error}")


def wrong_port_error(name: str, port: int, requested_port: int) -> Refusal:
    """Refuse a connection to the wrong port. On AWS, the client's operating system would report this."""
    return Refusal(
        RefusalReason.WRONG_PORT,
        "08001",
        f"connection refused: {name} accepts connections on port {port}, not on {requested_port}",
        f"Connect with port={port}, as shown by `aws rds describe-db-clusters` or `aws rds describe-db-instances`.",
    )


def backend_unavailable_error(name: str, target: Target, cause: str) -> Refusal:
    return Refusal(
        RefusalReason.NOT_ACCEPTING,
        "57P03",
        f'the instance "{target.instance}" is not accepting connections: {cause}',
        (
            f"{name} resolved to this instance. If it is being created or restarted, wait until it is available. "
            "After a failover, DNS may return the old instance until the name's TTL expires, so try again. "
            "`aurora-lab status` shows the instance's state."
        ),
    )


def connection_timeout_error(name: str) -> Refusal:
    """End the wait of a client whose packets are dropped. On AWS, the client's operating system would report this."""
    return Refusal(
        RefusalReason.BLOCKED,
        "08001",
        f"connection timed out: no inbound rule of a security group allows this connection to {name}",
        "The live map and the console show the command that adds the missing rule.",
    )


def backend_without_tls_error(target: Target) -> Refusal:
    return Refusal(
        RefusalReason.BACKEND_WITHOUT_TLS,
        "08004",
        f'the instance "{target.instance}" does not support TLS',
        "The server is running with ssl = off. Reboot the instance to regenerate its configuration.",
    )


def protocol_violation_error(violation: ProtocolViolation) -> Refusal:
    return Refusal(
        RefusalReason.PROTOCOL_VIOLATION,
        violation.sqlstate,
        violation.message,
        "This port speaks PostgreSQL's protocol. The region's HTTP API is on a different port.",
    )


def handshake_timeout_error(seconds: float) -> Refusal:
    return Refusal(
        RefusalReason.HANDSHAKE_TIMEOUT,
        "08006",
        f"the connection was not opened within {seconds:g} seconds",
        "Try again.",
    )


def too_many_connections_error() -> Refusal:
    """Refuse a connection because the process has no file descriptor left."""
    return Refusal(
        RefusalReason.TOO_MANY_CONNECTIONS,
        "53300",
        "sorry, too many clients already",
        (
            "The router has reached its limit of open files. Close some connections, or raise the limit (ulimit -n) "
            "and restart the region."
        ),
    )


class TlsRefusalSession:
    """The server side of a TLS session that only delivers a refusal. It transforms bytes and does no I/O.

    The refusal is sent after the client's startup packet. At that point the client is waiting for a response, and
    all its bytes have been read. Closing a socket with unread bytes would reset the connection.
    """

    def __init__(self, context: ssl.SSLContext, refusal: Refusal) -> None:
        self._refusal = refusal
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._parser = HandshakeParser()
        self._tls_established = False
        self._received_bytes = 0
        self.done = False
        """No more bytes are needed: send the last result of `receive`, then close."""

    def receive(self, data: bytes) -> bytes:
        """Process the client's bytes, and return the bytes to send back. Empty `data` means EOF."""
        self._received_bytes += len(data)
        if not data or self._received_bytes > MAX_BUFFERED_BYTES:
            self.done = True
            return b""
        self._incoming.write(data)
        try:
            self._step()
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLError:  # the client does not trust the certificate, or broke TLS
            self.done = True
        return self._outgoing.read()

    def _step(self) -> None:
        if not self._tls_established:
            self._tls.do_handshake()
            self._tls_established = True
        while not self.done:
            data = self._tls.read(4096)
            self._parser.receive(data)
            if not data:
                self._parser.receive_eof()
            event = self._parser.next_event()
            if event is None:
                continue
            self.done = True
            if not isinstance(event, ClientDisconnected):
                self._tls.write(self._refusal.encode())
            # Closes TLS; raises SSLWantReadError if the client hasn't closed its side yet.
            self._tls.unwrap()


def create_refusal_context(certificate: Path, key: Path) -> ssl.SSLContext:
    """Create a server TLS context for `TlsRefusalSession` from two PEM files. Raise OSError if unreadable."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    # Direct TLS requires the server to confirm the ALPN protocol.
    context.set_alpn_protocols([ALPN_PROTOCOL])
    # Session tickets are useless here, because a refused session is never resumed.
    context.num_tickets = 0
    return context

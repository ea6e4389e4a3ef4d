"""Refuses a connection with a readable reason: a PostgreSQL ErrorResponse, inside TLS for a TLS client.

The SQLSTATEs are chosen by clients' reactions. At 57P03 (cannot_connect_now), libpq tries the next host in a
list, and the AWS drivers assume a network failure; both are right for an instance that doesn't answer.
"""

from __future__ import annotations

import ssl
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from aurora_lab.emulator.endpoints.dns import NoTargetError, Target, UnknownNameError
from aurora_lab.emulator.endpoints.names import parse
from aurora_lab.emulator.endpoints.opening import MAX_BYTES, Gone, Opening, PlainStartup, Violation
from aurora_lab.emulator.endpoints.peers import why_refused

ALPN_PROTOCOL = "postgresql"

# A fatal alert decode_error (RFC 8446, 6), the only possible answer in the middle of a broken hello.
DECODE_ERROR_ALERT = bytes([21, 3, 1, 0, 2, 2, 50])


class Reason(StrEnum):
    """Why a connection was refused; the keys of the router's statistics."""

    STRANGER = "another user of the machine"
    NO_TLS = "no TLS"
    NO_SERVER_NAME = "no server name"
    UNKNOWN_NAME = "unknown name"
    NO_TARGET = "nothing behind the name"
    OTHER_PORT = "endpoint on another port"
    NOT_ACCEPTING = "instance not accepting connections"
    BACKEND_WITHOUT_TLS = "instance without TLS"
    PROTOCOL = "protocol violation"
    TOO_SLOW = "opening too slow"
    TOO_MANY = "too many connections"


@dataclass(frozen=True, slots=True)
class Refusal:
    """One refused connection: the fields of PostgreSQL's ErrorResponse. The severity is always FATAL."""

    reason: Reason
    sqlstate: str
    message: str
    hint: str = ""

    def encode(self) -> bytes:
        """The ErrorResponse in the protocol's form."""
        fields = {"S": "FATAL", "V": "FATAL", "C": self.sqlstate, "M": self.message, "H": self.hint}
        body = b"".join(
            kind.encode() + text.replace("\0", "").encode() + b"\0" for kind, text in fields.items() if text
        )
        return b"E" + (len(body) + 5).to_bytes(4, "big") + body + b"\0"


def no_tls(startup: PlainStartup, client: str) -> Refusal:
    """The client wants no TLS. The message is the server's own if TLS is required (FACTS 3.27)."""
    user = startup.parameters.get("user", "")
    database = startup.parameters.get("database") or user
    return Refusal(
        Reason.NO_TLS,
        "28000",
        f'no pg_hba.conf entry for host "{client}", user "{user}", database "{database}", no encryption',
        "Connect with TLS: sslmode=verify-full, or at least sslmode=require. "
        "The TLS server name is also what leads to your instance.",
    )


def stranger(user: int) -> Refusal:
    """The client is another user's program: it must not get in with a master password from the lessons."""
    return Refusal(Reason.STRANGER, "28000", *why_refused(user))


def no_server_name() -> Refusal:
    """The client's TLS has no host name (SNI): the host is an address, or the client is too old."""
    return Refusal(
        Reason.NO_SERVER_NAME,
        "08004",
        "unable to accept connection, sni was not received",
        "Use the endpoint's name as the host, not an IP address: "
        "host=NAME.cluster-ID.REGION.rds.amazonaws.com, as `aws rds describe-db-clusters` shows it "
        "(PGHOSTADDR may stay as it is). A client that cannot send that name, such as pgloader or libpq before 14, "
        "connects to the endpoint's own address, without PGHOSTADDR: `aurora-lab hosts` prints it.",
    )


def unknown_name(error: UnknownNameError) -> Refusal:
    """No endpoint has this name. With real DNS, the client itself would report that, with this message."""
    if error.existing:
        hint = "Check the name. These exist: " + ", ".join(error.existing) + "."
    else:
        hint = "This region has no endpoint yet. Create a cluster first: aws rds create-db-cluster."
    if parse(error.name) is None:
        hint = "An endpoint is named NAME.cluster-ID.REGION.rds.amazonaws.com. " + hint
    message = f'could not translate host name "{error.name}" to address: Name or service not known'
    return Refusal(Reason.UNKNOWN_NAME, "08001", message, hint)


def no_target(error: NoTargetError) -> Refusal:
    return Refusal(Reason.NO_TARGET, "57P03", f"no instance is behind {error.name} now: {error}")


def other_port(name: str, port: int, asked: int) -> Refusal:
    """The endpoint has another port; on AWS, the client's system would report that."""
    return Refusal(
        Reason.OTHER_PORT,
        "08001",
        f"connection refused: {name} accepts connections on port {port}, not on {asked}",
        f"Connect with port={port}, as `aws rds describe-db-clusters` and describe-db-instances show it.",
    )


def not_accepting(name: str, target: Target, trouble: str) -> Refusal:
    return Refusal(
        Reason.NOT_ACCEPTING,
        "57P03",
        f'the instance "{target.instance}" is not accepting connections: {trouble}',
        f"{name} led to this instance. After a failover or a restart an old answer may lead there "
        "for as long as the name's TTL: try again. If it stays so, `aurora-lab status` says why.",
    )


def backend_without_tls(target: Target) -> Refusal:
    return Refusal(
        Reason.BACKEND_WITHOUT_TLS,
        "08004",
        f'the instance "{target.instance}" does not support TLS',
        "Its server runs with ssl = off. Reboot the instance to have its configuration written again.",
    )


def protocol_violation(violation: Violation) -> Refusal:
    return Refusal(
        Reason.PROTOCOL,
        violation.sqlstate,
        violation.message,
        "This port speaks PostgreSQL's protocol. The region's HTTP address is a different one.",
    )


def too_slow(seconds: float) -> Refusal:
    return Refusal(
        Reason.TOO_SLOW, "08006", f"the connection was not opened within {seconds:g} seconds", "Try again."
    )


def too_many() -> Refusal:
    """The process has no file descriptor left for one more connection."""
    return Refusal(
        Reason.TOO_MANY,
        "53300",
        "sorry, too many clients already",
        "The router cannot open more files. Close connections, or raise the limit (ulimit -n) and "
        "start the region again.",
    )


class TlsRefusal:
    """The server's side of TLS for a connection that is refused. No I/O: bytes in, bytes out.

    The client may finish the handshake and send its startup packet before it gets the refusal. At that point
    every client reads, and no sent bytes are left unread, which would reset the connection when it is closed.
    """

    def __init__(self, context: ssl.SSLContext, refusal: Refusal) -> None:
        self._refusal = refusal
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._opening = Opening()
        self._shaken = False
        self._received = 0
        self.done = False
        """No more bytes are needed: send the last result of `receive`, then close."""

    def receive(self, data: bytes) -> bytes:
        """Process the client's bytes, and return the answer. Empty `data` is the end of its stream."""
        self._received += len(data)
        if not data or self._received > MAX_BYTES:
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
        if not self._shaken:
            self._tls.do_handshake()
            self._shaken = True
        while not self.done:
            data = self._tls.read(4096)
            self._opening.receive(data)
            if not data:
                self._opening.end()
            event = self._opening.next_event()
            if event is None:
                continue
            self.done = True
            if not isinstance(event, Gone):
                self._tls.write(self._refusal.encode())
            # Closes TLS; raises SSLWantReadError if the client hasn't closed its side yet.
            self._tls.unwrap()


def refusal_context(certificate: Path, key: Path) -> ssl.SSLContext:
    """A server's TLS context from two PEM files, for `TlsRefusal`. Raises OSError if they can't be read."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    # Direct TLS requires that the server confirms the protocol.
    context.set_alpn_protocols([ALPN_PROTOCOL])
    # No client resumes a refused session.
    context.num_tickets = 0
    return context

"""Openings as clients send them, and as they should not."""

from __future__ import annotations

import random
import ssl
from collections.abc import Iterator
from functools import cache

from aurora_lab.emulator.endpoints.handshake import CANCEL_REQUEST_CODE, GSSENC_REQUEST_CODE, SSL_REQUEST_CODE

HOST = "shop.cluster-c7tj4example.us-west-2.rds.amazonaws.com"


def packet(code: int, body: bytes = b"") -> bytes:
    return (8 + len(body)).to_bytes(4, "big") + code.to_bytes(4, "big") + body


SSL_REQUEST = packet(SSL_REQUEST_CODE)
GSSENC_REQUEST = packet(GSSENC_REQUEST_CODE)
CANCEL = packet(CANCEL_REQUEST_CODE, bytes(range(8)))
STARTUP = packet(3 << 16, b"user\0teacher\0database\0postgres\0options\0\0\0")


@cache
def openssl_hello(name: str | None = HOST, protocols: tuple[str, ...] = ("postgresql",)) -> bytes:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    if protocols:
        context.set_alpn_protocols(list(protocols))
    out = ssl.MemoryBIO()
    client = context.wrap_bio(ssl.MemoryBIO(), out, server_hostname=name)
    try:
        client.do_handshake()
    except ssl.SSLWantReadError:
        return out.read()
    raise AssertionError("a handshake without a server")


def record(message: bytes, kind: int = 22) -> bytes:
    return bytes([kind, 3, 1]) + len(message).to_bytes(2, "big") + message


def in_records(hello: bytes, size: int) -> bytes:
    """The same ClientHello in records of at most `size` bytes."""
    message = hello[5:]
    return b"".join(record(message[start : start + size]) for start in range(0, len(message), size))


def extension(kind: int, content: bytes) -> bytes:
    return kind.to_bytes(2, "big") + len(content).to_bytes(2, "big") + content


def server_name(name: bytes, kind: int = 0) -> bytes:
    entry = bytes([kind]) + len(name).to_bytes(2, "big") + name
    return extension(0, len(entry).to_bytes(2, "big") + entry)


def made_hello(extensions: bytes | None, padding: int = 0) -> bytes:
    """A ClientHello message of the test's own, without its record."""
    body = b"\3\3" + bytes(32) + b"\0" + b"\0\2\x13\1" + b"\1\0"
    if padding:
        extensions = (extensions or b"") + extension(21, bytes(padding))
    if extensions is not None:
        body += len(extensions).to_bytes(2, "big") + extensions
    return b"\1" + len(body).to_bytes(3, "big") + body


def pieces(data: bytes, rng: random.Random) -> Iterator[bytes]:
    """`data` cut at random."""
    at = 0
    while at < len(data):
        size = rng.choice((1, 2, 7, 64, 500, 5000))
        yield data[at : at + size]
        at += size


SEEDS = [
    [SSL_REQUEST, openssl_hello()],
    [openssl_hello()],
    [GSSENC_REQUEST, SSL_REQUEST, openssl_hello(protocols=())],
    [SSL_REQUEST, in_records(openssl_hello(), 40)],
    [SSL_REQUEST, record(made_hello(server_name(b"shop.example")))],
    [STARTUP],
    [CANCEL],
]


def damaged(rng: random.Random) -> list[bytes]:
    """An opening with something wrong in it, most of the time."""
    parts = list(rng.choice(SEEDS))
    for _ in range(rng.choice((0, 1, 1, 2, 5))):
        number = rng.randrange(len(parts))
        data = bytearray(parts[number])
        at = rng.randrange(len(data) + 1)
        match rng.randrange(7):
            case 0:
                data[at : at + 1] = bytes([rng.randrange(256)])
            case 1:
                data[at : at + 2] = rng.randbytes(2)
            case 2:
                del data[at : at + rng.choice((1, 4, 50))]
            case 3:
                data[at:at] = rng.randbytes(rng.choice((1, 4, 50)))
            case 4:
                del data[at:]
            case 5:
                data += rng.choice(rng.choice(SEEDS))
            case 6:
                parts.insert(number, rng.choice(rng.choice(SEEDS)))
        parts[number] = bytes(data)
    if rng.random() < 0.02:
        parts = [rng.randbytes(rng.choice((1, 8, 100, 5000)))]
    if rng.random() < 0.1:
        # Together or cut at random, not packet by packet.
        parts = list(pieces(b"".join(parts), rng))
    return parts

"""Builds valid and corrupted client handshakes: PostgreSQL startup packets and TLS ClientHello messages."""

import random
import ssl
from collections.abc import Iterator
from functools import cache

from aurora_lab.emulator.endpoints.handshake import (
    CANCEL_REQUEST_CODE,
    GSSENC_REQUEST_CODE,
    SSL_REQUEST_CODE,
    HandshakeParser,
)

HOST = "shop.cluster-c7tj4example.us-west-2.rds.amazonaws.com"


def startup_packet(code: int, body: bytes = b"") -> bytes:
    return (8 + len(body)).to_bytes(4, "big") + code.to_bytes(4, "big") + body


SSL_REQUEST = startup_packet(SSL_REQUEST_CODE)
GSSENC_REQUEST = startup_packet(GSSENC_REQUEST_CODE)
CANCEL_REQUEST = startup_packet(CANCEL_REQUEST_CODE, bytes(range(8)))
STARTUP = startup_packet(3 << 16, b"user\0teacher\0database\0postgres\0options\0\0\0")


@cache
def openssl_client_hello(name: str | None = HOST, protocols: tuple[str, ...] = ("postgresql",)) -> bytes:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    if protocols:
        context.set_alpn_protocols(list(protocols))
    outgoing = ssl.MemoryBIO()
    client = context.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname=name)
    try:
        client.do_handshake()
    except ssl.SSLWantReadError:
        return outgoing.read()
    raise AssertionError("the TLS handshake unexpectedly completed without a server")


def tls_record(message: bytes, kind: int = 22) -> bytes:
    return bytes([kind, 3, 1]) + len(message).to_bytes(2, "big") + message


def buffered_bytes(parser: HandshakeParser) -> int:
    return len(parser._packet) + len(parser._hello_reader.data)


def split_into_records(hello: bytes, size: int) -> bytes:
    """Split a ClientHello into TLS records of at most `size` bytes."""
    message = hello[5:]
    return b"".join(tls_record(message[start : start + size]) for start in range(0, len(message), size))


def tls_extension(kind: int, content: bytes) -> bytes:
    return kind.to_bytes(2, "big") + len(content).to_bytes(2, "big") + content


def sni_extension(name: bytes, kind: int = 0) -> bytes:
    entry = bytes([kind]) + len(name).to_bytes(2, "big") + name
    return tls_extension(0, len(entry).to_bytes(2, "big") + entry)


def build_client_hello(extensions: bytes | None, padding: int = 0) -> bytes:
    """Build a minimal ClientHello message, without the record header."""
    body = b"\3\3" + bytes(32) + b"\0" + b"\0\2\x13\1" + b"\1\0"
    if padding:
        extensions = (extensions or b"") + tls_extension(21, bytes(padding))
    if extensions is not None:
        body += len(extensions).to_bytes(2, "big") + extensions
    return b"\1" + len(body).to_bytes(3, "big") + body


def random_chunks(data: bytes, rng: random.Random) -> Iterator[bytes]:
    offset = 0
    while offset < len(data):
        size = rng.choice((1, 2, 7, 64, 500, 5000))
        yield data[offset : offset + size]
        offset += size


VALID_HANDSHAKES = [
    [SSL_REQUEST, openssl_client_hello()],
    [openssl_client_hello()],
    [GSSENC_REQUEST, SSL_REQUEST, openssl_client_hello(protocols=())],
    [SSL_REQUEST, split_into_records(openssl_client_hello(), 40)],
    [SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"shop.example")))],
    [STARTUP],
    [CANCEL_REQUEST],
]


def corrupted_handshake(rng: random.Random) -> list[bytes]:
    """Return the packets of a handshake with random mutations. Sometimes it is still valid."""
    parts = list(rng.choice(VALID_HANDSHAKES))
    for _ in range(rng.choice((0, 1, 1, 2, 5))):
        number = rng.randrange(len(parts))
        data = bytearray(parts[number])
        offset = rng.randrange(len(data) + 1)
        match rng.randrange(7):
            case 0:
                data[offset : offset + 1] = bytes([rng.randrange(256)])
            case 1:
                data[offset : offset + 2] = rng.randbytes(2)
            case 2:
                del data[offset : offset + rng.choice((1, 4, 50))]
            case 3:
                data[offset:offset] = rng.randbytes(rng.choice((1, 4, 50)))
            case 4:
                del data[offset:]
            case 5:
                data += rng.choice(rng.choice(VALID_HANDSHAKES))
            case 6:
                parts.insert(number, rng.choice(rng.choice(VALID_HANDSHAKES)))
        parts[number] = bytes(data)
    if rng.random() < 0.02:
        parts = [rng.randbytes(rng.choice((1, 8, 100, 5000)))]
    if rng.random() < 0.1:
        # Ignore the packet boundaries.
        parts = list(random_chunks(b"".join(parts), rng))
    return parts

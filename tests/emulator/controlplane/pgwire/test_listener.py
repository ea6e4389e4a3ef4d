"""Plaintext cancel requests at a `PostgresListener`.

Sessions are tested on real servers, in the tests of the proxies, DSQL and IAM authentication.
"""

import socket
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.pgwire.listener import (
    LOGIN_TIMEOUT_SECONDS,
    PostgresListener,
)
from aurora_lab.emulator.controlplane.pgwire.messages import Channel
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.endpoints.handshake import CANCEL_REQUEST_CODE, MAX_CANCEL_REQUEST_BYTES


class RecordingListener(PostgresListener):
    def __init__(self, certificate: Path, key: Path) -> None:
        self.cancel_keys: list[bytes] = []
        super().__init__("test", certificate, key)

    def serve_client(self, channel: Channel, host: str, options: dict[str, str]) -> None:
        raise NotImplementedError

    def cancel_statement(self, cancel_key: bytes) -> None:
        self.cancel_keys.append(cancel_key)


@pytest.fixture
def listener(tmp_path: Path) -> Iterator[RecordingListener]:
    authority = CertificateAuthority(tmp_path / "certificates", "c1a2b3c4d5e6", "us-west-2")
    authority.ensure_certificates()
    with closing(RecordingListener(authority.certificate, authority.key)) as recording_listener:
        yield recording_listener


def send_cancel_request(listener: RecordingListener, length: int, key: bytes) -> None:
    """Send a request, and wait until the listener closes the connection, which it must do before its own timeout."""
    with socket.create_connection(listener.address, timeout=LOGIN_TIMEOUT_SECONDS / 2) as client:
        client.sendall(length.to_bytes(4, "big") + CANCEL_REQUEST_CODE.to_bytes(4, "big") + key)
        assert client.recv(1) == b""


@pytest.mark.parametrize("length", [16, MAX_CANCEL_REQUEST_BYTES])
def test_cancel_request_passes_its_key_on(listener: RecordingListener, length: int) -> None:
    key = b"k" * (length - 8)
    send_cancel_request(listener, length, key)
    assert listener.cancel_keys == [key]


@pytest.mark.parametrize("length", [0, 8, MAX_CANCEL_REQUEST_BYTES + 1])
def test_cancel_request_with_invalid_length_is_dropped_unread(
    listener: RecordingListener, length: int
) -> None:
    send_cancel_request(listener, length, b"")
    assert listener.cancel_keys == []

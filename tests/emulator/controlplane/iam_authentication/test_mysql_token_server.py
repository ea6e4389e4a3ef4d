"""What the MySQL servers' plugin hears about an auth token."""

import socket
import sys
from datetime import UTC, datetime

import pytest
import time_machine

from aurora_lab.emulator.controlplane.iam_authentication.mysql_token_server import TokenValidationServer

WARNING = b"2030-01-31T12:00:00.000000Z 0 [Warning] IAM authentication failed for "


@pytest.mark.skipif(sys.platform != "linux", reason="the socket is bound through /proc")
def test_response_is_a_plus_or_one_short_line_for_the_error_log(tmp_path, monkeypatch):
    def validate(request: bytes) -> bytes:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect("tokens.sock")
            connection.sendall(request)
            connection.shutdown(socket.SHUT_WR)
            return connection.recv(5000, socket.MSG_WAITALL)

    monkeypatch.chdir(tmp_path)
    (tmp_path / "tokens.sock").touch()  # left by a region that was killed
    server = TokenValidationServer(tmp_path, lambda token, user: "" if user == "ann" else f"not\n{token}")
    try:
        assert (tmp_path / "tokens.sock").stat().st_mode & 0o777 == 0o666
        assert validate(b"ann\0abc") == b"+"
        with time_machine.travel(datetime(2030, 1, 31, 12, tzinfo=UTC), tick=False):
            assert validate(b"bob\0a\xff") == WARNING + "bob: not a\ufffd".encode()
        assert len(validate(b"bob\0" + b"a" * 2000)) == 1000
    finally:
        server.close()

"""Tests how pending requests are found in the kernel's TCP tables."""

import pytest

from aurora_lab.testing.drill import sockets
from support.fakes.script import patch_imports

CLIENT = ("127.0.0.1", 40000)
CLIENT_HEX = "0100007F:9C40"
SERVER_HEX = "0200007F:1538"
MAPPED_PREFIX = "0000000000000000FFFF0000"


@pytest.mark.parametrize(
    ("table", "entry", "is_pending"),
    [
        ("tcp", f"{CLIENT_HEX} {SERVER_HEX} 01 0000001A:00000000", True),
        ("tcp", f"{SERVER_HEX} {CLIENT_HEX} 01 00000000:0000001A", True),
        ("tcp6", f"{MAPPED_PREFIX}{CLIENT_HEX} {MAPPED_PREFIX}{SERVER_HEX} 01 0000001A:00000000", True),
        ("tcp", f"{CLIENT_HEX} {SERVER_HEX} 01 00000000:0000001A", False),
        ("tcp", f"{CLIENT_HEX} {SERVER_HEX} 04 0000001A:00000000", False),
    ],
    ids=["unacknowledged", "unread", "through IPv6", "unread response", "closing"],
)
def test_request_is_pending_in_either_queue_of_an_open_connection(
    tmp_path, monkeypatch, table, entry, is_pending
):
    (tmp_path / "proc/net").mkdir(parents=True)
    (tmp_path / "proc/net" / table).write_text(f"sl local_address\n 0: {entry} 00:00000000 0\n")
    patch_imports(monkeypatch, sockets, Path=lambda folder, name: tmp_path / folder.lstrip("/") / name)
    pending = sockets.clients_with_pending_requests([CLIENT, ("127.0.0.1", 40001)])
    assert pending == ({CLIENT} if is_pending else set())

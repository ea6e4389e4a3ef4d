"""Tests the bridge's listeners without a sandbox."""

import errno
import socket
from contextlib import closing
from pathlib import Path
from unittest.mock import Mock

import pytest

from aurora_lab.grader.sandbox.bridge import NetworkBridge


@pytest.mark.extended
def test_bridge_retries_a_failed_accept_and_closes_a_broken_listener(server_folder: Path) -> None:
    class Listener(socket.socket):
        accept = Mock(side_effect=[OSError(number, "") for number in (errno.EMFILE, errno.EINVAL)])

    with closing(NetworkBridge(server_folder / "bridge", [])) as bridge, Listener() as listener:
        bridge._accept_connections(listener, ("127.0.0.1", 0))
        assert (Listener.accept.call_count, listener.fileno()) == (2, -1)

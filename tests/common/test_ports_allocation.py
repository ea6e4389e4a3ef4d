"""Tests how free ports are chosen."""

import random
import socket

import pytest

from aurora_lab.common.ports import SERVER_PORTS, NoFreePortError, find_free_port, is_port_free


def test_find_free_port_returns_unused_port_or_raises_if_all_are_excluded() -> None:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        assert not is_port_free("127.0.0.1", listener.getsockname()[1])
    port = find_free_port()
    assert is_port_free("127.0.0.1", port)
    with pytest.raises(NoFreePortError, match="aurora-lab stop"):
        find_free_port(SERVER_PORTS)


def test_find_free_port_varies_despite_same_random_seed() -> None:
    """pytest-randomly seeds all its processes alike, and their servers must not compete for the same ports."""
    chosen = set()
    for _ in range(5):
        random.seed(7)
        chosen.add(find_free_port())
    assert len(chosen) > 1

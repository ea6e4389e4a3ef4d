"""Tests the spawner's fallback. `test_hub.py` shows on a real hub that it forks otherwise."""

from __future__ import annotations

import logging
import sys

import pytest

from support.fakes.jupyter_server import run_async

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("socket", [None, "missing"])
def test_without_a_working_fork_server_each_start_is_an_ordinary_process(
    monkeypatch, tmp_path, caplog, socket
):
    from jupyterhub.spawner import SimpleLocalProcessSpawner  # slow to import

    from aurora_lab.workshop.spawner import SHARED_RESOURCES, ForkingSpawner

    async def start_process(spawner):
        assert (spawner.cmd.count(sys.executable), spawner.cmd[-1]) == (1, "serve")
        return "127.0.0.1", 1234

    monkeypatch.setattr(SimpleLocalProcessSpawner, "start", start_process)
    monkeypatch.setattr(SHARED_RESOURCES, "fork_server_socket", lambda: socket and tmp_path / socket)
    spawner = ForkingSpawner(log=logging.getLogger(__name__), cmd=["serve"], home_dir=str(tmp_path))
    spawner.get_env = dict
    assert [run_async(spawner.start()) for _ in range(2)] == [("127.0.0.1", 1234)] * 2
    assert ("The fork server isn't responding" in caplog.text) is bool(socket)

"""Tests that the hub's spawner forks each learner's server, and starts a process where it can't."""

from __future__ import annotations

import logging
import sys
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from aurora_lab.grader.forked import ForkServerError
from support.fakes.jupyter_server import run_async

pytestmark = pytest.mark.slow


@pytest.fixture
def hub(monkeypatch, tmp_path):
    from aurora_lab.cli.teaching import hub_spawner  # JupyterHub is slow to import

    hub = SimpleNamespace(
        can_fork=True, responds=True, servers=[], templates=[], forked=[], started=[], at_exit=[]
    )

    @contextmanager
    def run_fork_server(folder, module):
        hub.servers.append((folder, module))
        yield folder / "socket" if hub.can_fork else None

    def fork_program(*arguments):
        if not hub.responds:
            raise ForkServerError("refused")
        return SimpleNamespace(pid=4711, detach=lambda: hub.forked.append(arguments))

    async def start_process(spawner):
        hub.started.append(spawner.cmd)
        return "127.0.0.1", 1234

    class Spawner(hub_spawner.ForkingSpawner):
        def get_env(self):
            return {"JUPYTERHUB_USER": "ann"}

    streams = {name: SimpleNamespace(fileno=lambda fd=fd: fd) for name, fd in (("stdout", 1), ("stderr", 2))}
    monkeypatch.setattr(hub_spawner, "sys", SimpleNamespace(executable=sys.executable, **streams))
    monkeypatch.setattr(hub_spawner, "atexit", SimpleNamespace(register=hub.at_exit.append))
    monkeypatch.setattr(hub_spawner, "SHARED_RESOURCES", hub_spawner._SharedResources())
    monkeypatch.setattr(hub_spawner, "run_fork_server", run_fork_server)
    monkeypatch.setattr(hub_spawner, "fork_program", fork_program)
    monkeypatch.setattr(
        hub_spawner, "create_cluster_template", lambda *arguments: hub.templates.append(arguments)
    )
    monkeypatch.setattr(hub_spawner.SimpleLocalProcessSpawner, "start", start_process)
    settings = {"cmd": ["serve"], "args": ["--scale=5"], "home_dir": str(tmp_path / "learners" / "ann")}
    hub.create_spawner = lambda **address: Spawner(log=logging.getLogger(__name__), **settings, **address)
    yield hub
    for function in hub.at_exit:
        function()
    assert not hub.servers[0][0].parent.exists()


def test_learners_share_one_fork_server_and_one_template(hub, tmp_path):
    first, second = hub.create_spawner(ip=""), hub.create_spawner(ip="127.0.0.2", port=9000)
    assert [run_async(first.start()), run_async(second.start())] == [
        ("127.0.0.1", first.port),
        ("127.0.0.2", 9000),
    ]
    assert (first.port > 0, first.pid, first.proc) == (True, 4711, None)
    ((folder, module),) = hub.servers
    assert (module, hub.templates) == (
        "aurora_lab.cli.teaching.hub_server",
        [(folder.with_name("templates"), "embedded")],
    )
    assert folder.parent.stat().st_mode & 0o777 == 0o755
    home, socket = tmp_path / "learners" / "ann", folder / "socket"
    environment = {"JUPYTERHUB_USER": "ann", "AURORA_LAB_FORK_SERVER": str(socket)}
    assert hub.forked == [(socket, [module, "serve", "--scale=5"], home, environment, (1, 2))] * 2
    assert (home.is_dir(), hub.started) == (True, [])


@pytest.mark.parametrize(("can_fork", "warnings"), [(False, 0), (True, 2)])
def test_without_a_working_fork_server_each_start_is_an_ordinary_process(hub, caplog, can_fork, warnings):
    hub.can_fork, hub.responds = can_fork, False
    spawner = hub.create_spawner()
    assert [run_async(spawner.start()) for _ in range(2)] == [("127.0.0.1", 1234)] * 2
    assert hub.started == [[sys.executable, "-P", "-m", "aurora_lab.cli", "serve"]] * 2
    assert caplog.text.count("The fork server isn't responding (refused).") == warnings

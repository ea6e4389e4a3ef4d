"""Tests how signals stop JupyterLab and how a failed start is reported, with a fake server."""

import signal
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.common import signals
from aurora_lab.course.places import CourseError
from aurora_lab.jupyter import server as jupyter
from support.fakes.script import patch_everywhere, patch_imports


class FakeJupyterApp:
    """The application, its server, and the process's signal handlers. SIGHUP is ignored, as under `nohup`."""

    def __init__(self) -> None:
        self.handlers = {signal.SIGHUP: signal.SIG_IGN}
        self.callbacks = []
        self.io_loop = SimpleNamespace(add_callback=self.callbacks.append)
        self.events = []
        self.exit_code = 0

    def initialize_server(self, arguments):
        self.events += arguments
        return self

    def start(self):
        for callback in self.callbacks:
            callback()
        raise SystemExit(self.exit_code)

    def stop(self, from_signal):
        self.events.append("stop" if from_signal else "stop, but the loop isn't woken")

    def run(self):
        jupyter.run_server(self, ["--option"], Path("jupyter.log"), lambda: self.events.append("ready"))

    def send(self, number):
        self.handlers[number](number, None)


@pytest.fixture
def server(monkeypatch) -> FakeJupyterApp:
    from jupyter_server.serverapp import ServerApp  # slow to import

    server = FakeJupyterApp()
    functions = {"signal": server.handlers.__setitem__, "getsignal": server.handlers.get}
    patch_imports(monkeypatch, jupyter, signal, **functions)
    monkeypatch.setattr(ServerApp, "init_signal", ServerApp.init_signal)  # restored after the test
    return server


def test_first_ctrl_c_stops_the_server_and_the_second_does_not_wait(server):
    server.run()
    server.send(signal.SIGINT)
    assert server.events == ["--option", "ready", "stop"]
    assert (server.handlers[signal.SIGINT], server.handlers[signal.SIGHUP]) == (
        signal.SIG_DFL,
        signal.SIG_IGN,
    )


def test_repeated_sigterm_stops_the_server_once(server, monkeypatch):
    recorded = []
    patch_everywhere(
        monkeypatch, signals, record_signal=lambda number: recorded.append(number) or len(recorded) == 1
    )
    server.run()
    server.send(signal.SIGTERM)
    server.send(signal.SIGTERM)
    assert (server.events[2:], recorded) == (["stop"], [signal.SIGTERM] * 2)


def test_failed_start_points_to_the_log(server):
    server.exit_code = 1
    with pytest.raises(CourseError, match=r"could not start\. Its log says why: jupyter\.log"):
        server.run()

"""A scripted region, a simulated clock, and processes that look like servers."""

import shutil
import subprocess
from contextlib import ExitStack

import psutil
import pytest

from aurora_lab.cli.contributing import torture
from aurora_lab.common import timeouts
from aurora_lab.harness.torture import history, nemesis, run
from aurora_lab.testing import cluster, write_probe
from support.fakes.clock import FakeClock
from support.fakes.script import patch_everywhere, patch_imports
from support.waiting import eventually


class ManualProbe:
    """A `WriteProbe` whose sessions the test runs step by step."""

    is_closed = False

    def __init__(self, open_session):
        self.open_session = open_session

    def close(self):
        self.is_closed = True


@pytest.fixture
def probes(monkeypatch):
    """The probes that have been started."""
    probes = []

    def start(open_session, *_args, **_options):
        probes.append(ManualProbe(open_session))
        return probes[-1]

    patch_everywhere(monkeypatch, write_probe, WriteProbe=start)
    return probes


@pytest.fixture
def scripted(scripted, monkeypatch):
    # On a busy machine, a wait's check for progress would use up scripted answers.
    patch_imports(
        monkeypatch, cluster, timeouts, wait_or_raise=lambda condition, what, *_: eventually(condition, what)
    )
    return scripted


@pytest.fixture
def create_target(scripted):
    def create(target_class):
        target = target_class(scripted.home.folder)
        target.home = scripted.home
        return target

    return create


@pytest.fixture
def simulated_clock(monkeypatch):
    clock = FakeClock(monkeypatch, torture, run, history, nemesis, exact=True)
    with clock.travel():
        yield clock


@pytest.fixture
def start_process():
    """Starts an idle shell under another program's name, and with further arguments."""

    def start(program, *arguments, cwd=None):
        command_line = [program, "-c", "echo; read line", *map(str, arguments)]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        process = stack.enter_context(
            subprocess.Popen(command_line, executable=shutil.which("bash"), cwd=cwd, **pipes)
        )
        stack.callback(process.kill)
        process.stdout.readline()
        return psutil.Process(process.pid)

    with ExitStack() as stack:
        yield start

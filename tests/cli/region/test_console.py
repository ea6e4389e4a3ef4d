"""Tests what `aurora-lab console` prints and opens, with fakes of its server and of the browser."""

import errno
import re
import webbrowser
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from aurora_lab.cli import browser_redirect, context
from aurora_lab.cli.region import console
from aurora_lab.console import standalone
from support import marks
from support.fakes.script import patch_everywhere, patch_imports

pytestmark = marks.isolated_cli


@pytest.fixture(autouse=True)
def machine(monkeypatch, home):
    """A machine whose user presses Ctrl-C as soon as the console waits."""
    machine = SimpleNamespace(opened=[], starts=[], has_browser=True, error=None)

    def serve(app, port):
        if machine.error:
            raise machine.error
        machine.app = app
        return nullcontext(f"http://127.0.0.1:{port}")

    def start_region(started_home, *options):
        machine.starts.append((started_home.folder, *options))
        return SimpleNamespace(region="us-west-2")

    home.folder.mkdir()
    patch_everywhere(monkeypatch, standalone, serve=serve)
    patch_everywhere(monkeypatch, context, start_region=start_region)
    patch_everywhere(monkeypatch, webbrowser, open=machine.opened.append)
    patch_imports(
        monkeypatch, console, can_open_browser=lambda environ: "PATH" in environ and machine.has_browser
    )
    patch_imports(monkeypatch, browser_redirect, is_browser_sandboxed=lambda: False)
    patch_imports(monkeypatch, console, Event=lambda: Mock(wait=Mock(side_effect=KeyboardInterrupt)))
    return machine


def test_token_reaches_the_browser_through_a_private_file(run_cli, machine, home):
    result = run_cli("console", "--runtime=embedded", "--scale=7")
    assert result.exit_code == 0, result.output
    assert re.fullmatch(r"http://127\.0\.0\.1:0/\?token=[0-9a-f]{48}\n", result.stdout)
    assert result.stderr.splitlines()[0] == "The console of the region us-west-2 is at:"
    assert result.stderr.splitlines()[2].startswith("The console has stopped.")
    page = home.folder / "region.console.html"
    assert (machine.starts, machine.opened) == ([(home.folder, "embedded", 7)], [page.as_uri()])
    assert f'url={result.stdout.strip()}"' in page.read_text()
    assert page.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(("options", "has_browser"), [(["--no-browser"], True), ([], False)])
def test_browser_opens_only_if_there_is_one_and_it_is_wanted(run_cli, machine, options, has_browser):
    machine.has_browser = has_browser
    assert (run_cli("console", *options).exit_code, machine.opened) == (0, [])


@pytest.mark.parametrize(
    ("option", "number", "message"),
    [
        ("--port=65535", errno.EADDRINUSE, "Port 65535 is taken."),
        ("--port=80", errno.EACCES, "Port 80 can't be used (Denied)."),
        ("--port=65536", errno.EACCES, "Invalid value for '--port'"),
        ("--region=mars-1", errno.EACCES, "AWS has no Region 'mars-1'."),
    ],
)
def test_console_that_cannot_be_served_starts_no_region(run_cli, machine, option, number, message):
    machine.error = OSError(number, "Denied")
    assert message in run_cli("console", option).stderr
    assert machine.starts == []

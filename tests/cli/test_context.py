"""Tests how commands start a region, check its home, and ask for confirmation."""

import errno
import io
import shutil
import sys
import tempfile
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import click
import pytest

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.runtime.package_cache import packages_folder
from support.fakes.script import patch_everywhere, patch_imports

MB = 2**20


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture(autouse=True)
def disk(monkeypatch):
    disk = SimpleNamespace(free=200 * MB)
    patch_imports(monkeypatch, context, shutil, disk_usage=lambda folder: folder.is_dir() and disk)
    patch_imports(monkeypatch, context, clean_up_orphans=lambda: None)
    return disk


@pytest.fixture
def starts(monkeypatch):
    def start_region(home, runtime, scale, progress, launcher):
        progress("making a template")
        return home, runtime, scale, launcher

    patch_everywhere(monkeypatch, client, start_region=start_region)


@pytest.mark.usefixtures("starts")
def test_full_disk_stops_only_a_home_without_clusters(home, disk):
    assert context.start_region(home, "auto", None) == (home, "auto", DEFAULT_SCALE, None)
    disk.free -= 1
    with pytest.raises(CommandError, match="199 MB are free, and a small cluster needs 200 MB"):
        context.start_region(home, "auto", None)
    home.state.touch()
    assert context.start_region(home, "embedded", 7, print) == (home, "embedded", 7, print)


@pytest.mark.usefixtures("starts")
def test_terminal_shows_the_download_and_each_step(home, monkeypatch):
    shown = []

    def watch_progress(folder, prefix, show):
        assert (folder, prefix) == (packages_folder(), "postgresql-")
        show("[red] 50 %")
        return nullcontext()

    def status(text):
        shown.append(text)
        return nullcontext(SimpleNamespace(update=shown.append))

    monkeypatch.setattr(context, "sys", SimpleNamespace(stderr=Terminal()))
    patch_everywhere(
        monkeypatch, context, make_console=lambda stderr: stderr and SimpleNamespace(status=status)
    )
    patch_imports(monkeypatch, context, watch_progress=watch_progress)
    assert context.start_region(home, "auto", None)[0] is home
    assert shown == ["Starting the region …", r"\[red] 50 %", "Starting the region: making a template …"]


def test_region_of_an_earlier_release_is_replaced_with_a_notice(home, region, monkeypatch, capsys):
    region.status["releases"] = ["older"]
    patch_everywhere(
        monkeypatch, client, upgrade_region=lambda home, progress: progress("stopping") or home.info()
    )
    assert context.start_region(home, "auto", None) == home.info()
    output = capsys.readouterr()
    assert (output.out, len(output.err.splitlines())) == ("", 1)
    assert output.err.startswith("aurora-lab has been updated")


@pytest.mark.parametrize(("runtime", "notices"), [("auto", 0), ("embedded", 0), ("containers", 1)])
@pytest.mark.usefixtures("region")
def test_running_region_keeps_its_runtime_and_says_so(home, capsys, runtime, notices):
    context.start_region(home, runtime, None)
    assert capsys.readouterr().err.splitlines() == [
        f"This region is already running: {home.folder}",
        *["It uses the embedded runtime. To change that, run `aurora-lab stop` first."] * notices,
    ]


@pytest.mark.parametrize(
    ("number", "message"),
    [(errno.ENOSPC, "is full"), (errno.EDQUOT, "is full"), (errno.EROFS, r"cannot be written \(no way\)")],
)
def test_home_that_cannot_be_written_names_the_cause(home, monkeypatch, number, message):
    create_file = Mock(side_effect=OSError(number, "No way"))
    patch_imports(monkeypatch, context, tempfile, TemporaryFile=create_file)
    with pytest.raises(CommandError, match=message):
        context.require_writable_home(home.folder / "below")
    assert create_file.call_args.kwargs == {"dir": home.folder / "below"}


def test_user_without_a_home_folder_is_told_to_name_one(monkeypatch):
    patch_imports(monkeypatch, context, default_home=Mock(side_effect=RuntimeError))
    with pytest.raises(CommandError, match="with --home"):
        context.get_home()


@pytest.mark.parametrize(("answer", "outcome"), [("y", nullcontext()), ("", pytest.raises(click.Abort))])
def test_terminal_is_shown_the_details_and_the_default_is_no(monkeypatch, capsys, answer, outcome):
    monkeypatch.setattr(sys, "stdin", Terminal(f"{answer}\n"))
    with outcome:
        context.confirm("Remove?", "This would remove.", False, ["one", "two"])
    assert capsys.readouterr().err.startswith("one\ntwo\nRemove? [y/N]")

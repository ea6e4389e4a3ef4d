"""What a person is told to type is what works where they are: a checkout, an installed copy, a shell of the lab."""

from __future__ import annotations

import os
import shlex
import sys
import sysconfig
from pathlib import Path

import pytest

from aurora_lab.cli import invocation
from aurora_lab.cli.main import main
from support import marks
from support.fakes.lab_api import RunCli

pytestmark = marks.isolated_cli

SCRIPTS = sysconfig.get_path("scripts")


def program(folder: Path, name: str) -> Path:
    """A program of that name, which does nothing."""
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / name
    path.write_text("#!/bin/sh\n")
    path.chmod(0o755)
    return path


@pytest.fixture
def installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder of the programs of the environment that aurora-lab is installed in."""
    folder = program(tmp_path / "environment" / "bin", "aurora-lab").parent
    monkeypatch.setattr(sysconfig, "get_path", lambda _: str(folder))
    return folder


def test_a_program_on_the_path_is_called_by_its_name(installed: Path, tmp_path: Path) -> None:
    started = str(installed / "aurora-lab")
    assert invocation.detect_invocation({"PATH": str(installed)}, started) == "aurora-lab"
    (tmp_path / "links").mkdir()  # as `uv tool install` and pipx do it
    (tmp_path / "links" / "aurora-lab").symlink_to(installed / "aurora-lab")
    assert invocation.detect_invocation({"PATH": f"/bin:{tmp_path / 'links'}"}, started) == "aurora-lab"


def test_a_program_that_the_shell_does_not_find_is_called_by_its_path(
    installed: Path, tmp_path: Path
) -> None:
    started = str(installed / "aurora-lab")
    another = program(tmp_path / "another", "aurora-lab").parent
    for path in ("/bin", f"{another}:/bin"):
        assert invocation.detect_invocation({"PATH": path}, started) == started
    module = str(tmp_path / "aurora_lab" / "cli" / "__main__.py")
    assert (
        invocation.detect_invocation({"PATH": "/bin"}, module)
        == f"{shlex.quote(sys.executable)} -m aurora_lab.cli"
    )


def test_uv_run_in_the_projects_folder_is_said(installed: Path, tmp_path: Path) -> None:
    uv = program(tmp_path / "uv-bin", "uv")
    started = str(installed / "aurora-lab")
    child = {"UV": str(uv), "PATH": f"{installed}:{uv.parent}:/bin"}
    assert invocation.is_source_checkout()
    assert invocation.detect_invocation(child, started) == "uv run aurora-lab"
    # uv itself may be called by pipx, or by its path.
    assert (
        invocation.detect_invocation({**child, "PATH": f"{installed}:/bin"}, started)
        == f"{uv} run aurora-lab"
    )
    from_pipx = {"UV": "/home/ada/.cache/pipx/0123/bin/uv", "PATH": f"{installed}:/bin"}
    assert invocation.detect_invocation(from_pipx, started) == "pipx run uv run aurora-lab"
    # An active environment, and a shell that leads to the region, find the program by themselves.
    assert (
        invocation.detect_invocation({**child, "PATH": f"{installed}:{child['PATH']}"}, started)
        == "aurora-lab"
    )
    assert invocation.detect_invocation({**child, "AURORA_LAB_SAVED": "{}"}, started) == "aurora-lab"


def test_uv_tool_run_of_an_installed_copy_is_no_uv_run(
    installed: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(invocation, "is_source_checkout", lambda: False)
    started = str(installed / "aurora-lab")
    assert (
        invocation.detect_invocation({"UV": "/usr/bin/uv", "PATH": f"{installed}:/usr/bin"}, started)
        == started
    )


def test_every_command_in_a_sentence_is_named_so(run_cli: RunCli, capfd: pytest.CaptureFixture[str]) -> None:
    sentence = (
        'aurora-lab did not: `aurora-lab start`, eval "$(aurora-lab env)", `aurora-lab`; /x/aurora-lab env'
    )
    assert invocation.replace_program_name(sentence, "uv run aurora-lab") == (
        'aurora-lab did not: `uv run aurora-lab start`, eval "$(uv run aurora-lab env)", `uv run aurora-lab`; '
        "/x/aurora-lab env"
    )
    assert run_cli("status").stderr.endswith("Start it with `aurora-lab start`.\n")
    for arguments, said in (
        (["status"], "aurora-lab: The region is not running. Start it with `uvx lab start`.\n"),
        (["strat"], "See `uvx lab --help`."),
        (["doctor"], "Start it with `uvx lab start`, or open a lesson."),
    ):
        with pytest.raises(SystemExit):
            main.main(arguments, prog_name="uvx lab")
        assert said in " ".join("".join(capfd.readouterr()).split(" "))


def test_completion_keeps_its_name(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(
        invocation, "detect_invocation", lambda *_: pytest.fail("a shell completes a program, not a sentence")
    )
    os.environ["_AURORA_LAB_COMPLETE"] = "bash_source"
    with pytest.raises(SystemExit):
        main.main([])
    assert "-F _aurora_lab_completion aurora-lab" in capfd.readouterr().out

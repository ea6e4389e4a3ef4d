"""Tests that messages name the program the way the user can run it, such as `uv run aurora-lab`."""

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
from support.fakes.script import patch_everywhere

pytestmark = [marks.isolated_cli]

SCRIPTS = sysconfig.get_path("scripts")


def write_empty_program(folder: Path, name: str) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / name
    path.write_text("#!/bin/sh\n")
    path.chmod(0o755)
    return path


@pytest.fixture
def installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The scripts folder of a fake environment in which aurora-lab is installed."""
    folder = write_empty_program(tmp_path / "environment" / "bin", "aurora-lab").parent
    patch_everywhere(monkeypatch, sysconfig, get_path=lambda _: str(folder))
    return folder


def test_program_on_path_is_invoked_by_name(installed: Path, tmp_path: Path) -> None:
    argv0 = str(installed / "aurora-lab")
    assert invocation.detect_invocation({"PATH": str(installed)}, argv0) == "aurora-lab"
    (tmp_path / "links").mkdir()  # as `uv tool install` and pipx do it
    (tmp_path / "links" / "aurora-lab").symlink_to(installed / "aurora-lab")
    assert invocation.detect_invocation({"PATH": f"/bin:{tmp_path / 'links'}"}, argv0) == "aurora-lab"


def test_program_not_on_path_is_invoked_by_full_path_or_module(installed: Path, tmp_path: Path) -> None:
    argv0 = str(installed / "aurora-lab")
    another = write_empty_program(tmp_path / "another", "aurora-lab").parent
    for path in ("/bin", f"{another}:/bin"):
        assert invocation.detect_invocation({"PATH": path}, argv0) == argv0
    module = str(tmp_path / "aurora_lab" / "cli" / "__main__.py")
    assert (
        invocation.detect_invocation({"PATH": "/bin"}, module)
        == f"{shlex.quote(sys.executable)} -m aurora_lab.cli"
    )


def test_uv_run_in_checkout_is_detected_unless_environment_is_active(installed: Path, tmp_path: Path) -> None:
    uv = write_empty_program(tmp_path / "uv-bin", "uv")
    argv0 = str(installed / "aurora-lab")
    child = {"UV": str(uv), "PATH": f"{installed}:{uv.parent}:/bin"}
    assert invocation.is_source_checkout()
    assert invocation.detect_invocation(child, argv0) == "uv run aurora-lab"
    # If uv isn't on the PATH, the user ran it by its full path or through pipx.
    assert (
        invocation.detect_invocation({**child, "PATH": f"{installed}:/bin"}, argv0) == f"{uv} run aurora-lab"
    )
    from_pipx = {"UV": "/home/ada/.cache/pipx/0123/bin/uv", "PATH": f"{installed}:/bin"}
    assert invocation.detect_invocation(from_pipx, argv0) == "pipx run uv run aurora-lab"
    # An activated environment and a lab shell both have the program on their PATH.
    assert (
        invocation.detect_invocation({**child, "PATH": f"{installed}:{child['PATH']}"}, argv0) == "aurora-lab"
    )
    assert invocation.detect_invocation({**child, "AURORA_LAB_SAVED": "{}"}, argv0) == "aurora-lab"


def test_installed_copy_under_uv_is_invoked_by_full_path(
    installed: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(invocation, "is_source_checkout", lambda: False)
    argv0 = str(installed / "aurora-lab")
    assert (
        invocation.detect_invocation({"UV": "/usr/bin/uv", "PATH": f"{installed}:/usr/bin"}, argv0) == argv0
    )


@pytest.mark.extended
def test_commands_in_messages_use_detected_invocation(
    run_cli: RunCli, capfd: pytest.CaptureFixture[str]
) -> None:
    message = (
        'aurora-lab did not: `aurora-lab start`, eval "$(aurora-lab env)", `aurora-lab`; /x/aurora-lab env'
    )
    assert invocation.replace_program_name(message, "uv run aurora-lab") == (
        'aurora-lab did not: `uv run aurora-lab start`, eval "$(uv run aurora-lab env)", `uv run aurora-lab`; '
        "/x/aurora-lab env"
    )
    assert run_cli("status").stderr.endswith("Start it with `aurora-lab start`.\n")
    for arguments, expected in (
        (["status"], "aurora-lab: The region is not running. Start it with `uvx lab start`.\n"),
        (["strat"], "See `uvx lab --help`."),
        (["doctor"], "Start it with `uvx lab start`, or open a lesson."),
    ):
        with pytest.raises(SystemExit):
            main.main(arguments, prog_name="uvx lab")
        assert expected in " ".join("".join(capfd.readouterr()).split(" "))


def test_shell_completion_uses_plain_program_name(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    patch_everywhere(
        monkeypatch,
        invocation,
        detect_invocation=lambda *_: pytest.fail(
            "shell completion needs the plain program name, not a command such as `uv run aurora-lab`"
        ),
    )
    os.environ["_AURORA_LAB_COMPLETE"] = "bash_source"
    with pytest.raises(SystemExit):
        main.main([])
    assert "-F _aurora_lab_completion aurora-lab" in capfd.readouterr().out

"""Tests messages that a new user sees first, from `serve`, `doctor`, the sandbox and the authoring commands."""

from dataclasses import replace
from typing import Any

import pytest

from aurora_lab.cli.region.doctor import check_ports
from aurora_lab.common.home import Home
from aurora_lab.emulator.client import client
from aurora_lab.jupyter import server
from support import marks
from support.fakes.lab_api import RunCli, StubLabApi
from support.fakes.script import patch_everywhere

pytestmark = marks.isolated_cli


def test_serve_prints_url_between_instruction_and_ctrl_c_hint(
    run_cli: RunCli,
    region: StubLabApi,  # noqa: ARG001 - runs the stub region
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def serve(*args: Any, ip: str) -> None:  # noqa: ARG001 - the real signature
        on_ready = args[-1]
        on_ready("http://127.0.0.1:8888/lab")

    patch_everywhere(monkeypatch, server, serve_jupyterlab=serve)
    patch_everywhere(monkeypatch, client, stop_region=lambda home: None)  # noqa: ARG005 - the real signature
    lines = run_cli("serve", "--port", "8899").stdout.splitlines()
    assert lines[-3].endswith("Open this address in your browser:")
    assert lines[-2].startswith("http://")
    assert "Ctrl-C" in lines[-1]


def test_doctor_recognizes_port_5432_held_by_region(home: Home, region: StubLabApi) -> None:  # noqa: ARG001 - runs the stub region
    info = home.info()
    assert info is not None
    home.write_info(replace(info, address="127.0.0.1", port=5432))
    assert check_ports(home).found == "the region listens on 127.0.0.1:5432"
    home.write_info(replace(info, port=5433))
    assert "the region listens" not in check_ports(home).found


@pytest.mark.parametrize("command", ["notes", "build"])
def test_authoring_commands_without_sources_point_to_repository(run_cli: RunCli, command: str) -> None:
    assert "are in the project's repository" in run_cli(command, "05").stderr

"""Tests the Docker Compose and dev container files with which a learner needs no installation."""

import json
import os
import re
import shlex
import signal
import socket
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml
from docker.types import Mount

from aurora_lab.emulator.runtime import container_engine
from aurora_lab.emulator.runtime.image import ensure_image
from aurora_lab.grader.sandbox.base import visible_paths
from support import ROOT, marks
from support.course.jupyterlab import TIMEOUT_SECONDS, JupyterLab, run_in_kernel
from support.fakes.lab_api import RunCli
from support.waiting import eventually

pytestmark = marks.isolated_cli

DOCKERFILE = ROOT / "docker" / "workshop" / "Dockerfile"


def load_compose(text: str, **variables: str) -> Any:
    """Parse a Compose file, and substitute its variables as Compose does."""
    return yaml.safe_load(
        re.sub(r"\$\{(\w+):-([^}]*)\}", lambda match: variables.get(match[1], match[2]), text)
    )


def test_compose_file_serves_on_loopback_as_non_root_with_home_volume(run_cli: RunCli) -> None:
    dotenv = dict(line.split("=") for line in (ROOT / ".env").read_text().splitlines() if line[0] != "#")
    file = ROOT / dotenv["COMPOSE_FILE"]
    for port, variables in (("8888", {}), ("9999", {"AURORA_LAB_PORT": "9999"})):
        compose = load_compose(file.read_text(), **variables)
        ((_, lessons),) = compose["services"].items()
        program, command, *options = lessons["command"]
        assert program == "aurora-lab"
        help_text = run_cli(command, "--help").stdout
        assert all(option in help_text for option in options if option.startswith("--"))
        assert options[options.index("--port") + 1] == port
        assert lessons["ports"] == [f"127.0.0.1:{port}:{port}"]
    context = (file.parent / lessons["build"]["context"]).resolve()
    assert context / lessons["build"]["dockerfile"] == DOCKERFILE
    # All of a learner's files are below the home folder, so the volume must be mounted there.
    home, _hubs = re.findall(r"^WORKDIR (\S+)$", DOCKERFILE.read_text(), re.MULTILINE)
    assert lessons["volumes"] == [f"{name}:{home}" for name in compose["volumes"]]
    assert re.search(r"^USER (?!root)\w+$", DOCKERFILE.read_text(), re.MULTILINE)


def test_dockerignore_admits_exactly_what_dockerfile_copies() -> None:
    context_files = {
        line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line.startswith("!")
    }
    copied = re.findall(r"^COPY (.+) \S+$", DOCKERFILE.read_text(), re.MULTILINE)
    assert context_files == {name for names in copied for name in names.split()}
    assert all((ROOT / name).exists() for name in context_files)


def test_devcontainer_opens_first_lesson_with_project_interpreter(run_cli: RunCli) -> None:
    text = (ROOT / ".devcontainer" / "devcontainer.json").read_text()
    container = json.loads(re.sub(r"^\s*//.*$", "", text, flags=re.MULTILINE))
    opened, started = (shlex.split(command) for command in container["postAttachCommand"].split(";"))
    assert opened == ["code", min(path.relative_to(ROOT).as_posix() for path in ROOT.glob("lessons/*.ipynb"))]
    # `uv sync` creates the virtual environment in `.venv`.
    settings = container["customizations"]["vscode"]["settings"]
    assert settings["python.defaultInterpreterPath"] == "${containerWorkspaceFolder}/.venv/bin/python"
    options = started[started.index("aurora-lab") + 1 :]
    help_text = run_cli("open", "--help").stdout
    assert options and all(option in help_text for option in options)


@pytest.mark.containers
def test_compose_command_serves_lessons_and_exits_cleanly_on_stop(container_skip_reason: str | None) -> None:
    """Mounts this machine's files in a container, because building the image takes minutes."""
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = str(probe.getsockname()[1])
    (lessons,) = load_compose((ROOT / "docker" / "compose.yml").read_text(), AURORA_LAB_PORT=port)[
        "services"
    ].values()
    mounted = [*visible_paths(), ROOT / "lessons", ROOT / "checks", ROOT / "docs" / "learners"]
    client = container_engine.connect()
    container = client.containers.run(
        ensure_image(client).identifier,
        [sys.executable, "-m", "aurora_lab.cli", *lessons["command"][1:]],
        entrypoint=[],
        detach=True,
        init=True,
        user="1000:1000",
        environment={
            "HOME": "/home/learner",
            "AURORA_LAB_COURSE": str(ROOT),
            "PATH": os.pathsep.join((str(Path(sys.executable).parent), "/usr/bin:/bin")),
        },
        tmpfs={"/home/learner": "uid=1000,gid=1000,exec"},
        ports={port: ("127.0.0.1", port)},
        mounts=[
            Mount(str(path), str(path), "bind", read_only=True) for path in mounted if not path.is_symlink()
        ],
    )
    try:

        def address() -> list[str]:
            container.reload()
            assert container.status == "running", container.logs().decode()
            return re.findall(r"^http\S+token=\w+$", container.logs().decode(), re.MULTILINE)

        (url,) = eventually(address, "JupyterLab says where it is", TIMEOUT_SECONDS)
        lab = JupyterLab(None, url, Path())
        assert url.startswith(f"http://127.0.0.1:{port}/lab/tree/Home.md")
        assert "us-west-2" in run_in_kernel(lab, "!aurora-lab status")
        container.stop(timeout=60)
        # Like every command, it reports the signal. An engine that had to kill it would report SIGKILL.
        assert container.wait()["StatusCode"] == 128 + signal.SIGTERM, container.logs().decode()
    finally:
        container.remove(force=True)
        client.close()

"""The ways in for a learner who installs nothing: what their files name exists, and fits together."""

from __future__ import annotations

import json
import os
import re
import shlex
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
from support import marks
from support.course.jupyterlab import TIMEOUT_SECONDS, JupyterLab, run_in_kernel
from support.fakes.lab_api import RunCli
from support.waiting import eventually

pytestmark = marks.isolated_cli

ROOT = Path(__file__).resolve().parents[3]
DOCKERFILE = ROOT / "docker" / "workshop" / "Dockerfile"


def filled(text: str, **given: str) -> Any:
    """A compose file with its variables as Compose fills them in."""
    return yaml.safe_load(re.sub(r"\$\{(\w+):-([^}]*)\}", lambda found: given.get(found[1], found[2]), text))


def test_compose_up_serves_one_learner_and_only_this_machine(run_cli: RunCli) -> None:
    named = dict(line.split("=") for line in (ROOT / ".env").read_text().splitlines() if line[0] != "#")
    file = ROOT / named["COMPOSE_FILE"]
    for port, given in (("8888", {}), ("9999", {"AURORA_LAB_PORT": "9999"})):
        compose = filled(file.read_text(), **given)
        ((_, lessons),) = compose["services"].items()
        program, command, *options = lessons["command"]
        assert program == "aurora-lab"
        shown = run_cli(command, "--help").stdout
        assert all(option in shown for option in options if option.startswith("--"))
        assert options[options.index("--port") + 1] == port
        assert lessons["ports"] == [f"127.0.0.1:{port}:{port}"]
    context = (file.parent / lessons["build"]["context"]).resolve()
    assert context / lessons["build"]["dockerfile"] == DOCKERFILE
    # All that a learner makes lies below the home folder, and so in the volume.
    (home,) = re.findall(r"^WORKDIR (\S+)$", DOCKERFILE.read_text(), re.MULTILINE)
    assert lessons["volumes"] == [f"{name}:{home}" for name in compose["volumes"]]
    assert re.search(r"^USER (?!root)\w+$", DOCKERFILE.read_text(), re.MULTILINE)


def test_the_build_gets_what_it_copies() -> None:
    sent = {line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line.startswith("!")}
    copied = re.findall(r"^COPY (.+) \S+$", DOCKERFILE.read_text(), re.MULTILINE)
    assert sent == {name for names in copied for name in names.split()}
    assert all((ROOT / name).exists() for name in sent)


def test_a_dev_container_opens_the_first_lesson_with_its_kernel(run_cli: RunCli) -> None:
    text = (ROOT / ".devcontainer" / "devcontainer.json").read_text()
    container = json.loads(re.sub(r"^\s*//.*$", "", text, flags=re.MULTILINE))
    opened, started = (shlex.split(command) for command in container["postAttachCommand"].split(";"))
    assert opened == ["code", min(path.relative_to(ROOT).as_posix() for path in ROOT.glob("lessons/*.ipynb"))]
    # `uv sync` makes it there.
    settings = container["customizations"]["vscode"]["settings"]
    assert settings["python.defaultInterpreterPath"] == "${containerWorkspaceFolder}/.venv/bin/python"
    options = started[started.index("aurora-lab") + 1 :]
    shown = run_cli("open", "--help").stdout
    assert options and all(option in shown for option in options)


@pytest.mark.containers
def test_what_compose_starts_serves_the_lessons_and_ends_by_itself(container_skip_reason: str | None) -> None:
    """Its command as an ordinary user in a container made of this machine's files: the image takes minutes to build."""
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = str(probe.getsockname()[1])
    (lessons,) = filled((ROOT / "docker" / "compose.yml").read_text(), AURORA_LAB_PORT=port)[
        "services"
    ].values()
    seen = [*visible_paths(), ROOT / "lessons", ROOT / "checks"]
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
            Mount(str(path), str(path), "bind", read_only=True) for path in seen if not path.is_symlink()
        ],
    )
    try:

        def address() -> list[str]:
            container.reload()
            assert container.status == "running", container.logs().decode()
            return re.findall(r"^http\S+token=\w+$", container.logs().decode(), re.MULTILINE)

        (found,) = eventually(address, "JupyterLab says where it is", TIMEOUT_SECONDS)
        lab = JupyterLab(None, found, Path())
        assert found.startswith(f"http://127.0.0.1:{port}/lab/tree/00_")
        assert "us-west-2" in run_in_kernel(lab, "!aurora-lab status")
        container.stop(timeout=60)
        assert container.wait()["StatusCode"] == 0, container.logs().decode()
    finally:
        container.remove(force=True)
        client.close()

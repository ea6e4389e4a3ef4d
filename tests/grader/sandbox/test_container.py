"""Tests the container sandbox on a fake engine: what it asks for, and how it explains a kernel's end."""

import json
import os
import platform
import sys
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.emulator.runtime import container_engine
from aurora_lab.emulator.runtime.processes import current_owner_id
from aurora_lab.grader.sandbox import container, supervisor
from aurora_lab.grader.sandbox.base import MEBIBYTE, ResourceLimits, SandboxError, SandboxJob
from aurora_lab.grader.sandbox.factory import create_sandbox
from support.fakes.script import patch_everywhere, patch_imports

LIMITS = ResourceLimits(memory_bytes=300 * MEBIBYTE, processes=10, tmpfs_bytes=1234)


class FakeContainer:
    def __init__(self, engine: FakeEngine, owner: str = "", **state: object) -> None:
        self.labels = {"aurora-lab.grading": owner}
        self.state = {"Status": "running", **state}
        self._engine = engine
        engine.existing.append(self)

    def reload(self) -> None:
        if self not in self._engine.existing:
            raise container_engine.NotFoundError("no such container")
        self.attrs = {"State": dict(self.state)}

    def remove(self, force: bool = False) -> None:
        self.reload()
        if self.state["Status"] == "removing" or (self.state["Status"] == "running" and not force):
            raise container_engine.APIError("conflict")
        self._engine.existing.remove(self)


class FakeEngine:
    def __init__(self) -> None:
        self.containers = self
        self.existing: list[FakeContainer] = []
        self.system = platform.system().lower()
        self.rejection = ""
        self.is_closed = False

    def version(self) -> dict[str, str]:
        return {"Os": self.system, "Arch": platform.machine()}

    def list(self, *, all: bool, filters: dict[str, str], ignore_removed: bool):
        assert ignore_removed
        labeled = [item for item in self.existing if filters["label"] in item.labels]
        return [item for item in labeled if all or item.state["Status"] == "running"]

    def run(self, image: str, command, **options) -> FakeContainer:
        if self.rejection:
            raise container_engine.APIError(self.rejection)
        self.request = {"image": image, "command": command, **options}
        return FakeContainer(self)

    def close(self) -> None:
        self.is_closed = True


@pytest.fixture
def engine(monkeypatch) -> FakeEngine:
    fake = FakeEngine()
    images = {fake: SimpleNamespace(identifier="sha256:1")}
    patch_everywhere(monkeypatch, container_engine, connect=lambda: fake)
    patch_imports(monkeypatch, container, ensure_sandbox_image=images.get)
    patch_imports(monkeypatch, container, os, geteuid=lambda: 1000)
    container.os.getegid = lambda: 2000
    return fake


@pytest.fixture
def job(tmp_path) -> SandboxJob:
    listeners = [("127.0.0.1", 5432)]
    return SandboxJob(
        ["kernel"],
        {"A": "b"},
        Path("/w/cwd"),
        [Path("/w")],
        tmp_path,
        listeners,
        Path("/w/b"),
        LIMITS,
        [Path("/m")],
    )


def test_container_has_no_network_no_privileges_and_only_the_jobs_files(engine, job, tmp_path, monkeypatch):
    python, alias = tmp_path / "home" / "python", tmp_path / "link" / "python"
    python.mkdir(parents=True)
    (tmp_path / "link").symlink_to("home")
    patch_imports(monkeypatch, container, visible_paths=lambda *more: [python, tmp_path / "link", *more])
    patch_imports(monkeypatch, container, hidden_folders=lambda: [python / "checks"])
    with closing(create_sandbox("container")) as sandbox:
        sandbox.start(job)
    assert (sandbox.level, sandbox.has_private_network) == ("container", True)
    assert engine.is_closed
    spec_file = tmp_path / "inside.json"
    mounts = [(str(python), str(python), True), ("/m", "/m", True), (str(alias), str(python), True)]
    mounts.append(("/w", "/w", False))
    mounts.append(("/run/inside.json", str(spec_file), True))
    program = str(Path(supervisor.__file__).resolve())
    assert engine.request == {
        "image": "sha256:1",
        "command": [sys.executable, "-I", "-S", program, "inside", "/run/inside.json"],
        "entrypoint": [],
        "detach": True,
        "user": "1000:2000",
        "network_mode": "none",
        "read_only": True,
        "mounts": [
            {"Target": target, "Source": source, "Type": "bind", "ReadOnly": read_only}
            for target, source, read_only in mounts
        ],
        "tmpfs": {
            "/tmp": "mode=1777,size=1234",
            **{f"{name}/checks": "mode=0755,size=64k" for name in (python, alias)},
        },
        "mem_limit": 300 * 2**20,
        "pids_limit": 40,
        "cap_drop": ["ALL"],
        "security_opt": ["no-new-privileges", "label=disable"],
        "labels": {"aurora-lab.grading": current_owner_id()},
    }
    assert spec_file.stat().st_mode & 0o777 == 0o644
    assert json.loads(spec_file.read_text()) == {
        "command": ["kernel"],
        "environment": {"A": "b"},
        "folder": "/w/cwd",
        "uid": None,
        "listen_addresses": [["127.0.0.1", 5432]],
        "region_pid": None,
        "bridge": "/w/b",
        "writable": ["/w"],
        "limits": LIMITS.as_dict(),
    }


def test_container_of_root_runs_as_a_leased_user_until_the_sandbox_closes(engine, job, monkeypatch):
    leased = [61200]
    container.os.geteuid = lambda: 0
    patch_imports(
        monkeypatch, container, lease_unused_uid=lambda: SimpleNamespace(uid=61200, release=leased.clear)
    )
    with closing(create_sandbox("container")) as sandbox:
        sandbox.start(job)
        assert (engine.request["user"], leased) == ("61200:61200", [61200])
    assert leased == []


@pytest.mark.parametrize(
    ("state", "reason"),
    [
        ({"Status": "created"}, ""),
        ({"Status": "running"}, ""),
        ({"Status": "exited", "ExitCode": 0}, "It exited on its own."),
        ({"Status": "exited", "ExitCode": 3, "OOMKilled": False}, "It ended with exit code 3."),
        (
            {"Status": "exited", "ExitCode": 137, "OOMKilled": True},
            "It used more than 300 MiB of memory and was killed.",
        ),
        ({"Status": "dead", "ExitCode": 121}, "It started more than 10 processes, and all were killed."),
    ],
)
def test_exit_reason_follows_the_containers_state_and_outlives_it(engine, job, state, reason):
    kernel = create_sandbox("container").start(job)
    engine.existing[0].state = state
    assert (kernel.exit_reason(), kernel.is_alive(), kernel.cpu_seconds()) == (reason, not reason, 0)
    kernel.terminate()
    kernel.terminate()
    assert (engine.existing, kernel.exit_reason()) == ([], reason or "It was killed by SIGKILL.")


def test_container_that_someone_removed_counts_as_killed(engine, job):
    kernel = create_sandbox("container").start(job)
    engine.existing.clear()
    assert (kernel.is_alive(), kernel.exit_reason()) == (False, "It was killed by SIGKILL.")


def test_only_the_containers_of_dead_graders_are_removed(engine, monkeypatch):
    patch_imports(monkeypatch, container, is_owner_alive={"alive": True, "dead": False}.__getitem__)
    kept = [FakeContainer(engine, "dead", Status="removing"), FakeContainer(engine, "alive")]
    FakeContainer(engine, "dead")
    FakeContainer(engine, "dead", Status="exited")
    create_sandbox("container")
    assert engine.existing == kept


def test_engine_of_another_platform_is_refused_and_disconnected(engine):
    engine.system = "plan9"
    with pytest.raises(SandboxError, match=r"its platform differs from this machine's"):
        create_sandbox("container")
    assert engine.is_closed


def test_rejected_container_is_a_sandbox_error_with_the_engines_reason(engine, job):
    engine.rejection = "no space left"
    with pytest.raises(SandboxError, match="rejected a request: no space left"):
        create_sandbox("container").start(job)

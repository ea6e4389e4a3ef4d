"""Fixtures for the container runtime on a fake engine."""

from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from aurora_lab.emulator.runtime import files

if TYPE_CHECKING:
    from aurora_lab.emulator.runtime.containers import ContainerRuntime
    from support.fakes.container_engine import FakeEngine


@pytest.fixture
def fake_engine(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> FakeEngine:
    from support.fakes.container_engine import FakeEngine

    return FakeEngine(monkeypatch, tmp_path)


@pytest.fixture
def cluster_root(tmp_path: Path) -> Path:
    """A cluster's folder in the home `tmp_path`."""
    (tmp_path / "cluster").mkdir()
    return tmp_path / "cluster"


@pytest.fixture
def fake_runtime(
    fake_engine: FakeEngine,  # noqa: ARG001 - the runtime connects to it
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> ContainerRuntime:
    from aurora_lab.emulator.runtime.containers import ContainerRuntime
    from support.fakes.container_engine import USER

    monkeypatch.setattr(files.ServerUser, "current", lambda: USER)
    return ContainerRuntime(tmp_path)

"""Fixtures for PostgreSQL servers on each runtime. Their data is copied from one template for the session."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime.base import Runtime
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from support.live.servers import (
    EXTRA_CONFIGURATION,
    INITDB_OPTIONS,
    LEARNER_VARIABLES,
    TRUST_HBA,
    ServerFactory,
    SharedServer,
)
from support.temp_folders import temporary_server_folder


@pytest.fixture(scope="session")
def template_data_dir() -> Iterator[Path]:
    """A data directory with `trust` authentication."""
    runtime = EmbeddedRuntime()
    with tempfile.TemporaryDirectory(prefix="al-template-") as folder:
        Path(folder).chmod(0o755)
        root = Path(folder) / "made"
        data = root / "data"
        runtime.make_folder(root)
        runtime.run_tool(root, "initdb", "-D", str(data), *INITDB_OPTIONS)
        runtime.write(data / "pg_hba.conf", TRUST_HBA)
        configuration = data / "postgresql.conf"
        runtime.write(configuration, configuration.read_text() + EXTRA_CONFIGURATION)
        yield data


@pytest.fixture
def server_factory(runtime: Runtime, server_folder: Path, template_data_dir: Path) -> Iterator[ServerFactory]:
    with make_server_factory(runtime, server_folder, template_data_dir) as factory:
        yield factory


@pytest.fixture(scope="session")
def embedded_shared_server(embedded_runtime: Runtime, template_data_dir: Path) -> Iterator[SharedServer]:
    """A server on the embedded runtime that runs for the whole session."""
    with start_shared_server(embedded_runtime, template_data_dir) as server:
        yield server


@pytest.fixture(scope="session")
def containers_shared_server(containers_runtime: Runtime, template_data_dir: Path) -> Iterator[SharedServer]:
    """A server on the container runtime that runs for the whole session."""
    with start_shared_server(containers_runtime, template_data_dir) as server:
        yield server


@pytest.fixture(params=["embedded", pytest.param("containers", marks=pytest.mark.containers)])
def shared_server(request: pytest.FixtureRequest) -> SharedServer:
    """A running server on each runtime, for tests that don't change it."""
    server = request.getfixturevalue(f"{request.param}_shared_server")
    assert isinstance(server, SharedServer)
    return server


@contextmanager
def make_server_factory(runtime: Runtime, folder: Path, template: Path) -> Iterator[ServerFactory]:
    root = folder / "cluster"
    runtime.make_folder(root)
    yield ServerFactory(runtime, root, template)
    for server in runtime.find_orphans(root, ()):
        server.kill()
    runtime.remove_tree(root)


@contextmanager
def start_shared_server(runtime: Runtime, template: Path) -> Iterator[SharedServer]:
    with (
        temporary_server_folder() as folder,
        make_server_factory(runtime, folder, template) as factory,
        pytest.MonkeyPatch.context() as patch,
    ):
        # Start the server with a learner's variables in the environment, as a region would.
        for name, value in LEARNER_VARIABLES.items():
            patch.setenv(name, value)
        server = factory.runtime.start(factory.prepare_primary())
        patch.undo()
        yield SharedServer(factory, server)

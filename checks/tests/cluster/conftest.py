"""Fixtures for Aurora PostgreSQL clusters on the data plane.

`cluster` and `shared_cluster` use the embedded runtime. A test that is marked `on_each_runtime` or
`shared_on_each_runtime` gets them on each runtime in turn.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime.base import Runtime
from support.live.cluster import ClusterFactory, DataPlaneCluster, make_cluster_factory


@pytest.fixture(scope="session")
def embedded_cluster_factory(embedded_runtime: Runtime) -> Iterator[ClusterFactory]:
    with make_cluster_factory(embedded_runtime) as factory:
        yield factory


@pytest.fixture(scope="session")
def containers_cluster_factory(containers_runtime: Runtime) -> Iterator[ClusterFactory]:
    with make_cluster_factory(containers_runtime) as factory:
        yield factory


@pytest.fixture(scope="session")
def embedded_shared_cluster(embedded_cluster_factory: ClusterFactory) -> Iterator[DataPlaneCluster]:
    with embedded_cluster_factory.cluster() as new_cluster:
        yield new_cluster.start(readers=1)


@pytest.fixture(scope="session")
def containers_shared_cluster(containers_cluster_factory: ClusterFactory) -> Iterator[DataPlaneCluster]:
    with containers_cluster_factory.cluster() as new_cluster:
        yield new_cluster.start(readers=1)


@pytest.fixture
def shared_cluster(request: pytest.FixtureRequest) -> DataPlaneCluster:
    """A cluster with a writer and a reader, for tests that don't change it."""
    selected: DataPlaneCluster = request.getfixturevalue(
        f"{getattr(request, 'param', 'embedded')}_shared_cluster"
    )
    return selected


@pytest.fixture
def cluster(request: pytest.FixtureRequest) -> Iterator[DataPlaneCluster]:
    """A new cluster that has no volume or servers yet."""
    factory: ClusterFactory = request.getfixturevalue(
        f"{getattr(request, 'param', 'embedded')}_cluster_factory"
    )
    with factory.cluster() as new_cluster:
        yield new_cluster


@pytest.fixture
def export_folder(cluster: DataPlaneCluster) -> Iterator[Path]:
    """A path to export `cluster` to. It lies outside the cluster's folder, and is deleted after the test."""
    folder = cluster.folder.with_name(f"{cluster.folder.name}.image")
    yield folder
    cluster.runtime.remove_tree(folder)

"""Fixtures for Aurora MySQL clusters on the data plane."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from support.live.cluster import ClusterFactory
from support.live.mysql_cluster import MySqlCluster, make_mysql_cluster_factory


@pytest.fixture(scope="session")
def mysql_cluster_factory() -> Iterator[ClusterFactory]:
    with make_mysql_cluster_factory() as factory:
        yield factory


@pytest.fixture(scope="session")
def shared_mysql_cluster(mysql_cluster_factory: ClusterFactory) -> Iterator[MySqlCluster]:
    """A cluster with a writer and a reader, for tests that don't change it."""
    with mysql_cluster_factory.cluster() as cluster:
        yield cluster.start(readers=1)


@pytest.fixture
def mysql_cluster(mysql_cluster_factory: ClusterFactory) -> Iterator[MySqlCluster]:
    """A new cluster that has no volume or servers yet."""
    with mysql_cluster_factory.cluster() as cluster:
        yield cluster

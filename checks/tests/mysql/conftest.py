"""`shared` is one cluster with a writer and a reader for tests that leave it as it is; `cluster` is a test's own."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from support.mysql_cluster import MySqlCluster, mysql_ground
from support.small_cluster import Ground


@pytest.fixture(scope="session")
def ground() -> Iterator[Ground]:
    with mysql_ground() as made:
        yield made


@pytest.fixture(scope="session")
def shared(ground: Ground) -> Iterator[MySqlCluster]:
    with ground.cluster() as made:
        yield made.start(readers=1)


@pytest.fixture
def cluster(ground: Ground) -> Iterator[MySqlCluster]:
    with ground.cluster() as made:
        yield made

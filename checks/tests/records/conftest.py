"""Fixtures for a region without servers, and a client that validates each response against the API model."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.store import Store
from support.fakes.bare_region import FAMILY, BareRegion, BareRegionClient


@pytest.fixture
def bare_region(tmp_path: Path) -> Iterator[BareRegion]:
    store = Store(tmp_path / "region.sqlite3")
    yield BareRegion(store)
    store.close()


@pytest.fixture
def call_rds(bare_region: BareRegion) -> BareRegionClient:
    return BareRegionClient(bare_region)


@pytest.fixture
def cluster_parameter_group(call_rds: BareRegionClient) -> str:
    call_rds(
        "CreateDBClusterParameterGroup",
        DBClusterParameterGroupName="mine",
        DBParameterGroupFamily=FAMILY,
        Description="of a test",
    )
    return "mine"


@pytest.fixture
def instance_parameter_group(call_rds: BareRegionClient) -> str:
    call_rds(
        "CreateDBParameterGroup",
        DBParameterGroupName="its",
        DBParameterGroupFamily=FAMILY,
        Description="of a test",
    )
    return "its"

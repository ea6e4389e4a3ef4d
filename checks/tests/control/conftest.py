"""Fixtures for regions with a real control plane and fake servers."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from support.fakes.rds_instances import start_fake_rds_region
from support.fakes.read_back import ReadBackRegion
from support.fakes.region import FakeRegion, start_fake_region
from support.fakes.served_region import ServedRegion, start_served_region


@pytest.fixture
def fake_region(tmp_path: Path) -> Iterator[FakeRegion]:
    with start_fake_region(tmp_path) as region:
        yield region


@pytest.fixture
def served_region(tmp_path: Path) -> Iterator[ServedRegion]:
    """A fake region behind a real HTTP port."""
    with start_served_region(tmp_path) as region:
        yield region


@pytest.fixture
def read_back_region(tmp_path: Path) -> Iterator[ReadBackRegion]:
    """A fake region with parameter groups, a cluster and a proxy, for comparing responses with requests."""
    with start_fake_rds_region(tmp_path) as region:
        yield ReadBackRegion(region)

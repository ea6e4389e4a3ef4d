"""Regions whose servers are on paper: one to call, one behind an HTTP port, and one in which much is read back."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from support.paper import PaperRegion, paper_region
from support.paper_databases import paper_databases
from support.read_back import Shop
from support.served import Served, served_region


@pytest.fixture
def region(tmp_path: Path) -> Iterator[PaperRegion]:
    with paper_region(tmp_path) as found:
        yield found


@pytest.fixture
def served(tmp_path: Path) -> Iterator[Served]:
    with served_region(tmp_path) as found:
        yield found


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[Shop]:
    with paper_databases(tmp_path) as found:
        yield Shop(found)

"""The pizzeria of a night on call, in a region of its own."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from aurora_lab.course.shift import runner
from aurora_lab.course.shift import shop as shop_module
from aurora_lab.course.shift.shop import DATABASE, Shop, recreate_cluster
from support.local_region import local_region

LATELY = 1.5
"""Instead of six seconds: what one customer of five does is no reason to wait longer here."""


@contextmanager
def open_shop() -> Iterator[Shop]:
    """The pizzeria until the end of the block. Its programs find the region by this process's environment."""
    with local_region() as region, pytest.MonkeyPatch.context() as patch:
        for name, value in region.environment().items():
            patch.setitem(os.environ, name, value)
        cluster = recreate_cluster(region.home)
        patch.setenv("PGPASSWORD", cluster.login.password)
        patch.setenv("PGDATABASE", DATABASE)
        patch.setattr(shop_module, "SALES_WINDOW_SECONDS", LATELY)
        patch.setattr(runner, "SALES_WINDOW_SECONDS", LATELY)
        found = Shop(cluster, 1)
        found.open()
        try:
            yield found
        finally:
            found.close()

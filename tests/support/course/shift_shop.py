"""Runs the pizzeria of an on-call shift in a temporary region."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from aurora_lab.course.shift import runner
from aurora_lab.course.shift import shop as shop_module
from aurora_lab.course.shift.shop import DATABASE, Shop, recreate_cluster
from support.live.region import start_local_region

SHORT_SALES_WINDOW_SECONDS = 1.5
"""Shorter than the real six seconds, since these tests need not wait for the rarest kind of sale."""


@contextmanager
def open_shop() -> Iterator[Shop]:
    """Run the pizzeria until the block ends. Its programs find the region through this process's environment."""
    with start_local_region() as region, pytest.MonkeyPatch.context() as patch:
        for name, value in region.environment().items():
            patch.setitem(os.environ, name, value)
        cluster = recreate_cluster(region.home)
        patch.setenv("PGPASSWORD", cluster.login.password)
        patch.setenv("PGDATABASE", DATABASE)
        patch.setattr(shop_module, "SALES_WINDOW_SECONDS", SHORT_SALES_WINDOW_SECONDS)
        patch.setattr(runner, "SALES_WINDOW_SECONDS", SHORT_SALES_WINDOW_SECONDS)
        shop = Shop(cluster, 1)
        shop.open()
        try:
            yield shop
        finally:
            shop.close()

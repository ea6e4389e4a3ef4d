"""Tests that a grading region has no PostGIS, whose scripts run as a superuser."""

import psycopg
import pytest

from aurora_lab.emulator.runtime import rdsutils
from aurora_lab.grader.forked import sharing
from aurora_lab.grader.fresh_region import GRADING_SCALE, fresh_region
from aurora_lab.testing.cluster import create_cluster


@pytest.mark.extended
def test_grading_region_rejects_create_extension_postgis() -> None:
    if rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None:
        pytest.skip("there is no rdsutils for this system")
    with (
        sharing("embedded") as shared,
        fresh_region(GRADING_SCALE, "embedded", shared) as region,
        create_cluster(region.home, "maps", 0).connect() as connection,
        pytest.raises(psycopg.Error, match="a region that grades a notebook has no PostGIS"),
    ):
        connection.execute("CREATE EXTENSION postgis")

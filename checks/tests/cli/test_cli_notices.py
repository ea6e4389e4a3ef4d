from __future__ import annotations

import pytest

from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.startup_notices import add_startup_notice
from support.stand_in_region import Run


@pytest.mark.usefixtures("region")
def test_start_prints_the_notices_of_all_regions_once(run: Run, home: Home) -> None:
    other = home.region_home("eu-west-1")
    other.folder.mkdir(parents=True)
    add_startup_notice(home, "Set sql_mode here.")
    add_startup_notice(other, "Set sql_mode there.")
    assert "\nSet sql_mode here.\nSet sql_mode there.\n" in run("start").stdout
    assert "sql_mode" not in run("start").stdout

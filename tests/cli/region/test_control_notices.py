"""Tests the startup notices that `aurora-lab start` prints."""

import pytest

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.startup_notices import add_startup_notice
from support import marks
from support.fakes.lab_api import RunCli

pytestmark = marks.isolated_cli


@pytest.mark.usefixtures("region")
def test_start_prints_notices_of_all_regions_once(run_cli: RunCli, home: Home) -> None:
    other = home.region_home("eu-west-1")
    other.folder.mkdir(parents=True)
    add_startup_notice(home, "Set sql_mode here.")
    add_startup_notice(other, "Set sql_mode there.")
    assert "\nSet sql_mode here.\nSet sql_mode there.\n" in run_cli("start").stdout
    assert "sql_mode" not in run_cli("start").stdout

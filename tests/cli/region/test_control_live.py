"""Tests `aurora-lab stop` after the region's process was killed."""

import sys

import psutil
import pytest

from aurora_lab.emulator.runtime import processes
from support.commands import run_command
from support.live.region import start_local_region


@pytest.mark.slow
def test_stop_ends_the_servers_of_a_killed_region():
    with start_local_region() as region:
        region.create_cluster(1)
        process = psutil.Process(region.home.info().pid)
        process.kill()
        process.wait()
        assert list(processes.find_postmasters(region.home.data))
        run_command(
            [sys.executable, "-m", "aurora_lab.cli", "stop", "--home", region.home.folder], check=True
        )
        assert list(processes.find_postmasters(region.home.data)) == []

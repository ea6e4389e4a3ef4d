"""Marks that several test files share."""

import sys

import pytest

from aurora_lab.emulator.runtime import rdsutils

isolated_cli = pytest.mark.usefixtures("home", "course", "workspace")
"""Runs a test of a command with a temporary home, course and workspace. The fixtures are in `fixtures/cli.py`."""
needs_rdsutils = pytest.mark.skipif(
    rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None, reason="there is no rdsutils for this system"
)
needs_loopback_range = pytest.mark.skipif(
    sys.platform != "linux", reason="only Linux has loopback addresses other than 127.0.0.1"
)

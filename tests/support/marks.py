"""Marks that several test files share."""

from __future__ import annotations

import pytest

isolated_cli = pytest.mark.usefixtures("home", "course", "workspace")
"""Runs a test of a command with a temporary home, course and workspace. The fixtures are in `cli/conftest.py`."""

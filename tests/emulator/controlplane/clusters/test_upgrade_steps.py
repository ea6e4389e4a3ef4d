"""Tests that the steps of a cluster upgrade are idempotent."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

from aurora_lab.emulator.controlplane.clusters import upgrade_steps


def test_prepared_upgrade_directory_is_not_prepared_again(tmp_path: Path) -> None:
    """The controller may hold an outdated document, and a second preparation would delete the first."""
    controller: Any = SimpleNamespace(
        current_target=lambda: {"_lab": {"upgrade": {"prepared": str(tmp_path)}}}
    )
    upgrade_steps._prepare_directory(controller, "18.6")  # any other use of the stub would raise

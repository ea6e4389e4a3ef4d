"""Fixtures, fakes and pytest plugins that several test files share."""

from pathlib import Path

TESTS_FOLDER = Path(__file__).resolve().parents[1]
"""A subprocess needs this on its PYTHONPATH to import `support`."""
ROOT = TESTS_FOLDER.parent
SCRIPTS_FOLDER = TESTS_FOLDER / "support" / "scripts"
"""Programs that tests run in a subprocess."""

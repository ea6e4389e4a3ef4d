"""Tests that the paths by which tests are selected exist."""

import re

from support import ROOT, TESTS_FOLDER

OTHER_FOLDERS = {"console/browser", "conventions", "jupyter_lab", "lessons", "platforms", "releases"}
"""The folders of tests that mirror no package."""


def test_folders_of_tests_mirror_the_package() -> None:
    """Whoever changes a package runs the tests of its folder."""
    folders = {file.parent.relative_to(TESTS_FOLDER) for file in TESTS_FOLDER.rglob("test_*.py")}
    assert {str(folder) for folder in folders if not (ROOT / "aurora_lab" / folder).is_dir()} == OTHER_FOLDERS


def test_paths_in_ci_scripts_exist() -> None:
    prefixes = set()
    for script in (ROOT / ".ci/run", *ROOT.glob(".github/workflows/*.yml")):
        text = script.read_text(encoding="utf-8").replace("$api", "tests/emulator/controlplane")
        prefixes.update(re.findall(r"(?<![\w/])tests/[\w./]+", text))
    assert len(prefixes) > 5
    assert [prefix for prefix in prefixes if not any(ROOT.glob(f"{prefix}*"))] == []

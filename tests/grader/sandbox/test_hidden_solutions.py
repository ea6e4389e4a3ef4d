"""Tests that a kernel can't read the solutions that a trainer's environment has installed."""

import sysconfig

from aurora_lab.grader.sandbox import paths
from support.fakes.script import patch_imports


def test_installed_solutions_are_hidden_although_a_clone_is_imported(tmp_path, monkeypatch):
    packages = tmp_path.resolve() / "site-packages"
    solutions = packages / "aurora_lab/_course/solutions"
    solutions.mkdir(parents=True)
    patch_imports(monkeypatch, paths, sysconfig, get_path=lambda _name: str(packages))
    assert solutions in paths.hidden_folders()

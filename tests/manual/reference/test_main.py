"""Tests the command that updates the generated pages."""

import pytest
from click.testing import CliRunner

from aurora_lab.manual.reference import __main__ as program
from aurora_lab.manual.reference import pages
from support.fakes.script import patch_imports

pytestmark = pytest.mark.extended


def test_only_missing_and_stale_pages_are_written_and_named(tmp_path, monkeypatch):
    names = ("current.md", "stale.md", "missing.md")
    monkeypatch.setattr(pages, "PAGES", dict.fromkeys(names, lambda: ["# Tea", "", "It is hot."]))
    patch_imports(monkeypatch, program, FOLDER=tmp_path)
    page = pages.render_page("current.md")
    (tmp_path / "current.md").write_text(page)
    (tmp_path / "stale.md").write_text("# Tea\n")
    result = CliRunner().invoke(program.main)
    assert result.output == "Updated docs/reference/stale.md\nUpdated docs/reference/missing.md\n"
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == dict.fromkeys(names, page)


def test_command_outside_a_clone_says_where_to_run_it(tmp_path, monkeypatch):
    patch_imports(monkeypatch, program, FOLDER=tmp_path / "missing")
    result = CliRunner().invoke(program.main)
    assert (result.exit_code, "Run this in a clone" in result.stderr) == (1, True)

"""Tests that new browser code is checked."""

import re
import shutil

import pytest

from support import ROOT
from support.commands import run_command

TOOLS = ".ci/javascript"
PAGES_WITH_INLINE_SCRIPTS = {"slides.html"}
"""It is older than the checks."""
CORRECT = """/** @param {import("@jupyterlab/application").JupyterFrontEnd} app */
export function isLab(app) {
  return app.name === "JupyterLab";
}
"""


def test_no_new_page_has_an_inline_script():
    pages = (ROOT / "aurora_lab").rglob("*.html")
    inline = re.compile(r"<script(?![^>]*\bsrc=)|\son[a-z]+=")
    assert {
        page.name for page in pages if inline.search(page.read_text("utf-8"))
    } == PAGES_WITH_INLINE_SCRIPTS


def test_each_unchecked_file_exists():
    _, *names = (ROOT / TOOLS / "unchecked.txt").read_text(encoding="utf-8").splitlines()
    assert [name for name in names if not (ROOT / name).is_file()] == []


@pytest.mark.slow
@pytest.mark.skipif(not (shutil.which("npm") and shutil.which("git")), reason="npm or git is not installed")
def test_type_lint_and_format_errors_each_fail_the_check(tmp_path):
    shutil.copytree(ROOT / TOOLS, tmp_path / TOOLS, ignore=shutil.ignore_patterns("node_modules"))
    shutil.copy(ROOT / ".gitignore", tmp_path)
    run_command(["git", "init"], cwd=tmp_path, check=True)

    def check(source):
        (tmp_path / "new.js").write_text(source)
        result = run_command([tmp_path / TOOLS / "check"], timeout=280)
        return result.returncode, result.stdout + result.stderr

    assert check(CORRECT)[0] == 0
    for old, new, message in (
        ("app.name", "app.nmae", "'nmae' does not exist on type 'JupyterFrontEnd"),
        ("===", "==", "noDoubleEquals"),
        ('"JupyterLab"', "'JupyterLab'", "format"),
    ):
        status, output = check(CORRECT.replace(old, new))
        assert (status, message in output) == (1, True), output

"""Tests of the rules for the source: style, types, layers, and no machine-specific paths."""

import lzma
import re
import subprocess
import sys
from pathlib import Path

import pytest

from support import ROOT


def project_files(*patterns: str) -> list[Path]:
    """Return the matching files that git doesn't ignore, or all of them in a copy without git."""
    if (ROOT / ".git").exists():
        listed = subprocess.run(
            ["git", "-c", f"safe.directory={ROOT}", "ls-files", "--cached", "--others", "--exclude-standard"],
            cwd=ROOT,
            check=True,
            capture_output=True,
            text=True,
        ).stdout.splitlines()
        files = [ROOT / name for name in listed]
    else:
        files = [path for path in ROOT.rglob("*") if ".venv" not in path.parts]
    return [path for path in files if path.is_file() and any(path.match(each) for each in patterns)]


def read_text(path: Path) -> str:
    content = path.read_bytes()
    return (lzma.decompress(content) if path.suffix == ".xz" else content).decode()


@pytest.mark.timeout(1200)  # mypy reports no progress, and gets little processor time beside the regions
@pytest.mark.parametrize(
    "command",
    [
        ["ruff", "check", "."],
        ["ruff", "format", "--check", "."],
        pytest.param(["mypy"], marks=pytest.mark.extended),
        ["importlinter.cli", "lint_imports"],
    ],
    ids=["lint", "format", "types", "layers"],
)
def test_ruff_mypy_and_import_linter_pass(command: list[str]) -> None:
    if command[0] == "importlinter.cli":
        call = [sys.executable, "-c", "from importlinter.cli import lint_imports_command as run; run()"]
    else:
        call = [sys.executable, "-m", *command]
    result = subprocess.run(call, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def test_no_file_contains_registry_host_or_machine_specific_path() -> None:
    # The patterns are split, so that this file doesn't match them.
    hosts = "|".join(["pyp" + r"i\.org", "python" + "hosted", r"registry\.npm" + "js", r"deb\.deb" + "ian"])
    pattern = re.compile(rf"{hosts}|/(?:ro" + r"ot|wo" + r"rk)/")
    violations = [
        f"{path.relative_to(ROOT)}:{number}"
        for path in project_files(
            "*.py",
            "*.md",
            "*.json",
            "*.toml",
            "*.ipynb",
            "*.sh",
            "*.yml",
            "*.yaml",
            "*.json.xz",
            "Dockerfile",
            "run",
        )
        for number, line in enumerate(read_text(path).splitlines(), 1)
        if pattern.search(line)
    ]
    assert not violations


def test_test_modules_do_not_import_each_other() -> None:
    importing = re.compile(r"^(?:from|import) (?:[\w.]*\.)?test_", re.MULTILINE)
    modules = [path for path in project_files("*.py") if path.is_relative_to(ROOT / "tests")]
    assert [path.name for path in modules if importing.search(path.read_text("utf-8"))] == []


@pytest.mark.extended
def test_no_test_reads_a_folder_above_the_repository() -> None:
    """A folder that exists next to this checkout may be missing next to another clone."""
    above_root = re.compile(r"\b(?:ROOT|TOP)(?:\.parents?\b| / [\"']\.\.)")
    ancestor = re.compile(r"Path\(__file__\)(?:\.resolve\(\))?\.parents\[(\d+)\]")
    escaping = []
    for path in project_files("*.py"):
        text, depth = path.read_text(encoding="utf-8"), len(path.relative_to(ROOT).parts)
        if above_root.search(text) or any(int(steps) >= depth for steps in ancestor.findall(text)):
            escaping.append(str(path.relative_to(ROOT)))
    assert escaping == []

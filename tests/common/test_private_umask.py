"""Tests that a process with private files leaves bytecode that other users can read."""

import sys

import pytest

from support.commands import run_command

PROGRAM = """
import subprocess, sys
from aurora_lab.common.private_umask import set_private_umask
sys.dont_write_bytecode = False
set_private_umask()
import module
open("secret", "w").close()
subprocess.run([sys.executable, "-c", "import module_of_child"], check=True)
"""


@pytest.mark.parametrize(("umask", "modes"), [(0o022, [0o755, 0o644]), (0o027, [0o750, 0o640])])
def test_bytecode_follows_the_previous_umask_and_other_files_are_private(tmp_path, umask, modes):
    for name in ("module.py", "module_of_child.py"):
        (tmp_path / name).touch()
        (tmp_path / name).chmod(0o644)
    run_command([sys.executable, "-c", PROGRAM], check=True, cwd=tmp_path, umask=umask)
    cache = tmp_path / "__pycache__"
    paths = [tmp_path / "secret", cache, *cache.iterdir()]
    assert [path.stat().st_mode & 0o777 for path in paths] == [0o600, *modes]

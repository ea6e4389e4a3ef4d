"""Gives a kernel its own server of the lab's AWS CLI (see `aws_server.py`), once a cell mentions `aws`."""

import os
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from aurora_lab.common.environment import PYTHON_COMMAND, internal_environment
from aurora_lab.emulator.client.environment import insert_into_path
from aurora_lab.emulator.client.launchers import lab_bin_folders
lazy from aurora_lab.emulator.client import aws_server
lazy from aurora_lab.emulator.runtime.ownership import temp_prefix


class QuickAws:
    _server: subprocess.Popen[bytes] | None = None
    _folder: TemporaryDirectory[str] | None = None

    def pre_run_cell(self, cell: Any) -> None:
        """Leave any other `aws` alone, such as the learner's version 2. After an error, calls are merely slower."""
        if "aws" not in cell.raw_cell or sys.platform != "linux":
            return
        lab_cli = Path(lab_bin_folders()[0], "aws")
        with suppress(OSError):
            if shutil.which("aws") == str(lab_cli):
                self._folder = self._folder or TemporaryDirectory(prefix=temp_prefix("aws"))
                folder = Path(self._folder.name)
                aws_server.install_client(folder, folder / "socket", lab_cli)
                if not os.access(folder / "aws", os.X_OK):  # as on a file system with `noexec`
                    return
                insert_into_path(os.environ, str(folder), before=str(lab_cli.parent))
            if self._folder and (self._server is None or self._server.poll() is not None):
                with aws_server.listen(Path(self._folder.name, "socket")) as listener:
                    self._server = subprocess.Popen(
                        [*PYTHON_COMMAND, "-m", aws_server.__name__],
                        stdin=listener.fileno(),
                        stdout=subprocess.DEVNULL,
                        stderr=subprocess.DEVNULL,
                        env=internal_environment(os.environ),
                        start_new_session=True,
                    )

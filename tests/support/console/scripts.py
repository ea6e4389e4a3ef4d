"""Runs the code that the console shows, in the environment of a lab shell."""

import os
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

import boto3
from botocore.client import BaseClient

from aurora_lab.common.home import Home
from aurora_lab.emulator.client import aws_server
from aurora_lab.emulator.client.launchers import configure_shell_clients, lab_bin_folders
from aurora_lab.testing.temporary_region import require_region_info
from support.api.delaying_relay import delay_changes
from support.live.region import PASSWORD

LANGUAGES = {"cli": "AWS CLI", "boto3": "boto3"}
"""The label of each `data-language`."""
TIMEOUT_SECONDS = 120


class ScriptRunner:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        """The working directory of shell scripts. Its `bin` has the `aws` command."""

    def run(self, home: Home, language: str, code: str) -> str:
        """Run a script, and fail if it fails or wouldn't wait long enough on AWS. Return a shell script's output."""
        with delay_changes(require_region_info(home).url) as url:
            return self._run(language, code, self._environment(home) | {"AWS_ENDPOINT_URL": url})

    def _run(self, language: str, code: str, environment: dict[str, str]) -> str:
        if language == "boto3":
            _run_python(code, environment)
            return ""
        process = subprocess.run(
            ["bash", "-euc", code],
            env=environment,
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
        assert (process.returncode, process.stderr) == (0, ""), code
        return process.stdout

    def _environment(self, home: Home) -> dict[str, str]:
        info = require_region_info(home)
        configure_shell_clients(home, info, {"PATH": ""})
        path = [str(self.folder / "bin"), *lab_bin_folders(), os.environ["PATH"]]
        variables = {"PATH": os.pathsep.join(path), "HOME": str(self.folder), "LANG": "C.UTF-8"}
        return {**home.environment(info), **variables, "PGPASSWORD": PASSWORD, "MYSQL_PWD": PASSWORD}


@contextmanager
def start_script_runner() -> Iterator[ScriptRunner]:
    """Yield a runner whose `aws` is the real CLI behind the lab's fork server, which saves its startup time."""
    with TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "bin").mkdir()
        aws_server.install_client(folder / "bin", folder / "aws", Path(sysconfig.get_path("scripts")) / "aws")
        with (
            aws_server.listen(folder / "aws") as listener,
            subprocess.Popen([sys.executable, "-m", aws_server.__name__], stdin=listener) as server,
        ):
            try:
                yield ScriptRunner(folder)
            finally:
                server.kill()


def _run_python(code: str, environment: dict[str, str]) -> None:
    """Run a script in this process, where the service models are loaded, with its own variables and session."""
    variables: dict[str, Any] = {}
    with patch.dict(os.environ, environment, clear=True), patch.object(boto3, "DEFAULT_SESSION", None):
        try:
            exec(compile(code, "<shown code>", "exec"), variables)
        except Exception as error:
            error.add_note(code)
            raise
        finally:
            for value in variables.values():
                if isinstance(value, BaseClient):
                    value.close()

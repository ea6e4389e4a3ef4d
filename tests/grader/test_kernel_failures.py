"""Tests the grading kernel: error replies, a kernel that dies, and the limit on output."""

import json
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.grader.kernel import (
    GradingKernel,
    KernelDiedError,
    OutputLimitError,
    kernel_command,
    sanitize_line,
    write_connection_file,
)
from aurora_lab.grader.sandbox.base import SandboxJob
from aurora_lab.grader.sandbox.process import ProcessSandbox

pytestmark = [pytest.mark.extended, pytest.mark.user]


@pytest.fixture
def kernel() -> Iterator[GradingKernel]:
    # Don't use `tmp_path`, because the paths of Unix sockets must be short.
    with tempfile.TemporaryDirectory(prefix="al-kernel-") as name:
        folder = Path(name).resolve()
        connection = write_connection_file(folder)
        environment = {"PATH": os.environ["PATH"], "LESSON": "05", "HOME": str(folder), "IPYTHONDIR": name}
        job = SandboxJob(kernel_command(connection, folder / "aws"), environment, folder, (folder,), folder)
        process = ProcessSandbox().start(job)
        kernel = GradingKernel(process, json.loads(connection.read_text()))
        yield kernel
        kernel.close()


def run(kernel: GradingKernel, source: str) -> str:
    kernel.await_reply(kernel.execute_cell_input(source, allow_stdin=False), timeout=30)
    return kernel.last_error()


def test_kernel_reports_cell_errors_and_detects_its_death(kernel: GradingKernel) -> None:
    assert run(kernel, "import os; assert os.environ['LESSON'] == '05'") == ""
    assert run(kernel, "assert os.getcwd() == os.environ['HOME']") == ""
    assert run(kernel, "%no_such_magic").startswith("UsageError")
    assert run(kernel, "1 / 0") == "ZeroDivisionError: division by zero"
    assert run(kernel, "%%bash\nexit 3").startswith("CalledProcessError")
    with pytest.raises(KernelDiedError, match="exit code 3"):
        run(kernel, "os._exit(3)")
    with pytest.raises(KernelDiedError):
        run(kernel, "1 + 1")


def test_output_limit_stops_cell_and_close_kills_detached_children(kernel: GradingKernel) -> None:
    detached = "import subprocess; p = subprocess.Popen(['sleep', '600'], start_new_session=True)"
    assert run(kernel, detached) == ""
    assert run(kernel, "open('pid', 'w').write(str(p.pid)); print('x' * 1000)") == ""
    folder = psutil.Process(kernel.process._supervisor._process.pid).children()[0].cwd()  # type: ignore[attr-defined]
    child = psutil.Process(int((Path(folder) / "pid").read_text()))
    with pytest.raises(OutputLimitError, match="more than 10 MB"):
        run(kernel, "while True: print('x' * 100_000)")
    kernel.close()
    assert not child.is_running()


def test_sanitize_line_strips_control_characters_and_truncates() -> None:
    assert sanitize_line("\x1b[31mred\x1b[0m\n<b>\x00bold\u202e") == "red <b> bold"
    assert len(sanitize_line("long " * 1000)) == 400

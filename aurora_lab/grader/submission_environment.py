"""The environment in which a submission runs: its copy of the region's home, its folders and its kernels.

The submission's home differs from the region's in three ways. It has no token, key or state. Its checks give no
feedback, because the grader runs the real checks outside the sandbox. Whatever is written there is untrusted.
"""

import contextlib
import json
import os
import re
import shutil
import stat
import tempfile
from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

from aurora_lab.common.environment import Audience
from aurora_lab.common.home import Home, derive_undo_key
from aurora_lab.common.ports import is_port_free, port_block_variables
from aurora_lab.course.checking.checker import GRADER_SOCKET_ENV_VAR, describe_exercise, grading_info_path
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.iac.terraform import ensure_terraform
from aurora_lab.course.kernel.kernel_connection import find_psql_folder
from aurora_lab.course.views.live_map import MAP_MODE_ENV_VAR
from aurora_lab.emulator.client import aws_server, launchers
from aurora_lab.emulator.client.client import RegionError, endpoint_socket_addresses
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.endpoints.addresses import ALL_INTERFACES
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import CLIENT_BIN_VARIABLE
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
from aurora_lab.grader.check_server import CheckServer
from aurora_lab.grader.forked import INHERITED_VARIABLES
from aurora_lab.grader.fresh_region import FreshRegion
from aurora_lab.grader.kernel import (
    MAX_SOCKET_FOLDER_BYTES,
    GradingKernel,
    kernel_command,
    write_connection_file,
)
from aurora_lab.grader.sandbox import supervisor
from aurora_lab.grader.sandbox.base import (
    DEFAULT_LIMITS,
    LIMITS_ONLY,
    ResourceLimits,
    Sandbox,
    SandboxedProcess,
    SandboxJob,
)
from aurora_lab.grader.sandbox.bridge import Address, NetworkBridge
from aurora_lab.grader.sandbox.paths import LAB_AWS_CLI, SYSTEM_PATH, find_system_aws_cli
from aurora_lab.testing import mysql_by_address

MAX_RECORD_BYTES = 1_000_000
TMP_PATTERN = re.compile(r"(?<![\w/.~})-])/tmp(?![\w.-])")
MYSQL_PORT = 3306


class SubmissionEnvironment:
    """The folders and sandbox of one submission. All kernels that it starts share the same folders."""

    def __init__(
        self, region: FreshRegion, sandbox: Sandbox, lesson: Lesson, limits: ResourceLimits = DEFAULT_LIMITS
    ) -> None:
        """Raise RuntimeUnavailableError if the lesson needs MySQL or Terraform, and that can't be used here."""
        if (
            lesson.needs_mysql
            and sandbox.needs_known_ports
            and not is_port_free(region.info.address, MYSQL_PORT)
        ):
            # If the port is taken, a cluster falls back to a random one. The sandbox couldn't reach that port,
            # because its ports are listed before any cluster exists.
            raise RuntimeUnavailableError(
                f"Lesson {lesson.id} needs port {MYSQL_PORT} of {region.info.address}, but it is in use. "
                "Stop the program that uses it while you grade."
            )
        program_names = launchers.MYSQL_PROGRAMS if lesson.needs_mysql else ()
        self._mysql_programs = [ensure_mysql_binaries(default_version()).path(name) for name in program_names]
        """MySQL's client programs, if the lesson needs them."""
        # Always the pinned OpenTofu, so that grades don't depend on what the grader's user has installed.
        self._terraform = ensure_terraform(use_own=False) if lesson.needs_terraform else None
        self.region = region
        self._limits = limits
        self.sandbox = sandbox
        self._lesson = lesson
        self._kernel_count = 0
        self._private_folder = Path(tempfile.mkdtemp(prefix="notes-", dir=region.folder))
        self.shared_folder = region.folder / "share"
        self.home = Home(self.shared_folder / "home")
        self.work_folder = self.shared_folder / "user" / "aurora-lab"
        """`~/aurora-lab`, as on a learner's machine."""
        shares_tmp = sandbox.level != LIMITS_ONLY and not sandbox.has_private_network
        self._tmp = self.shared_folder / "tmp" if shares_tmp else None
        """Takes the place of /tmp, which such a sandbox can neither replace nor show."""
        self._notebook_variables: dict[str, str] = {}
        self._create_home()

    def enable_undo(self, notebook: str) -> None:
        """Let the next kernels roll back the region when a cell of `notebook` runs again.

        Never do this for a learner's submission, which could erase the events that checks read.
        """
        path = self.work_folder / "lesson.ipynb"
        path.write_text(notebook, encoding="utf-8")
        self._notebook_variables = {"JPY_SESSION_NAME": str(path)}
        self._write_region_info(derive_undo_key(self.region.info.token))
        for written in self.shared_folder.rglob("*"):
            self.sandbox.chown_to_user(written)

    def redirect_tmp(self, source: str) -> str:
        """Return a cell's code with paths in /tmp changed to ones that the sandbox can write to."""
        return TMP_PATTERN.sub(lambda _: str(self._tmp), source) if self._tmp else source

    def start_kernel(self, is_passed: Callable[[str], bool] = lambda _exercise: False) -> GradingKernel:
        """Start a kernel in the sandbox, whose `lab.check` asks `is_passed`. Raise KernelDiedError or SandboxError.

        The files of earlier kernels are kept, unless they exceed the limits.
        """
        self._kernel_count += 1
        if supervisor.exceeds_file_limits([str(self.shared_folder)], self._limits.as_dict()):
            shutil.rmtree(self.shared_folder, ignore_errors=True)
            self._create_home()
        folder = self.region.folder / f"k{self._kernel_count}"
        if len(os.fsencode(folder)) > MAX_SOCKET_FOLDER_BYTES:
            folder = Path(tempfile.mkdtemp(prefix=ownership.temp_prefix("kernel", "/tmp"), dir="/tmp"))
        folder.mkdir(exist_ok=True, mode=0o700)
        connection_file = write_connection_file(folder)
        (folder / "bin").mkdir()
        if aws_cli := find_system_aws_cli():
            launchers.write_aws_launcher(folder / "bin" / "aws", aws_cli)
        else:
            aws_server.install_client(folder / "bin", folder / "aws", LAB_AWS_CLI)
        shutil.copyfile(Path(__file__).with_name("uv.sh"), folder / "bin" / "uv")
        (folder / "bin" / "uv").chmod(0o755)
        for program in self._mysql_programs:
            mysql_by_address.install_launcher(folder / "bin", program)
        bridge = (
            NetworkBridge(folder / "b", self._listen_addresses(), self._endpoint_addresses)
            if self.sandbox.has_private_network
            else None
        )
        check_server = CheckServer(folder / "c", is_passed)
        for path in (folder, connection_file):
            self.sandbox.chown_to_user(path)
        environment = self._kernel_environment(folder / "bin") | {GRADER_SOCKET_ENV_VAR: str(folder / "c")}
        if self._terraform:
            environment = self._terraform.environment(folder / "bin", environment)
        job = SandboxJob(
            command=kernel_command(connection_file, folder / "aws"),
            environment=environment,
            folder=self.work_folder,
            writable=(self.shared_folder, folder),
            private=self._private_folder,
            listen_addresses=self._listen_addresses(),
            bridge=bridge.path if bridge else None,
            limits=self._limits,
            visible=self._program_folders(),
            region_pid=self.region.info.pid,
        )
        connection_info = json.loads(connection_file.read_text())
        process = _KernelWithCleanup(self.sandbox.start(job), bridge, check_server, folder)
        return GradingKernel(process, connection_info)

    def read_evidence(self, exercise: str) -> dict[str, Any]:
        """Return the evidence that the notebook recorded for an exercise, or {} if the record is invalid."""
        text = read_untrusted_file(self.shared_folder, ("home", "course", f"lesson-{self._lesson.id}.json"))
        try:
            record = json.loads(text)
            evidence = record[exercise]["evidence"]
        except ValueError, KeyError, TypeError, RecursionError:
            return {}
        return evidence if isinstance(evidence, dict) else {}

    def close(self) -> None:
        shutil.rmtree(self._private_folder, ignore_errors=True)

    def _program_folders(self) -> list[Path]:
        """Return the folders of the lesson's additional programs."""
        # Expose the whole MySQL installation, not only `bin`, because it also contains the programs' libraries.
        folders = [program.parents[1] for program in self._mysql_programs[:1]]
        if self._terraform:
            folders += filter(None, (self._terraform.program.parent, self._terraform.mirror))
        return folders

    def _create_home(self) -> None:
        grading_info_file = grading_info_path(self.home)
        for folder in (
            self.shared_folder,
            self.home.folder,
            self.home.certificates,
            grading_info_file.parent,
            self.work_folder.parent,
            self.work_folder,
            *filter(None, [self._tmp]),
        ):
            folder.mkdir(mode=0o700)
        self._write_region_info(self.region.info.fault_key)
        shutil.copyfile(self.region.home.ca_file, self.home.ca_file)
        (self.home.folder / "aws-config").write_text(aws_server.LAB_CONFIG)
        redacted = {"hints": 0, "right": "", "why": ""}
        exercises = [describe_exercise(exercise) | redacted for exercise in self._lesson.exercises.values()]
        grading_info_file.write_text(json.dumps({"exercises": exercises}))
        for path in (self.shared_folder, *self.shared_folder.rglob("*")):
            self.sandbox.chown_to_user(path)

    def _write_region_info(self, key: str) -> None:
        # Pid 1 exists in every namespace, so the region appears to be running.
        self.home.write_info(replace(self.region.info, token="", fault_key=key, pid=1))

    def _listen_addresses(self) -> list[tuple[str, int]]:
        info = self.region.info
        if self._mysql_programs:  # each MySQL endpoint gets its own address, which isn't known yet
            return [("127.0.0.1", info.http_port), (ALL_INTERFACES, info.port), (ALL_INTERFACES, MYSQL_PORT)]
        return [("127.0.0.1", info.http_port), (info.address, info.port)]

    def _endpoint_addresses(self) -> list[Address]:
        """Return the addresses on which the region's endpoints currently listen."""
        info = self.region.info
        with contextlib.suppress(RegionError):
            return [(info.address, info.port), *endpoint_socket_addresses(self.region.home).values()]
        return []

    def _kernel_environment(self, bin_folder: Path) -> dict[str, str]:
        """Return the kernel's environment variables. Only the time zone is inherited from the grader."""
        base = {name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ}
        base |= {
            "PATH": SYSTEM_PATH,
            "HOME": str(self.work_folder.parent),
            "USER": "learner",
            "LOGNAME": "learner",
            "GIT_CONFIG_NOSYSTEM": "1",  # git stops at a file that it can see but not read
        }
        if psql_folder := find_psql_folder():
            base[CLIENT_BIN_VARIABLE] = str(psql_folder)
        variables = activation_change(
            self.home, self.region.info, psql_folder, base, audience=Audience.NOTEBOOK
        ).apply(base)
        variables["PATH"] = f"{bin_folder}{os.pathsep}{variables['PATH']}"
        return {
            **variables,
            **self._notebook_variables,
            **port_block_variables(self.sandbox.ports),
            **({"TMPDIR": str(self._tmp)} if self._tmp else {}),
            "IPYTHONDIR": str(self.shared_folder / "ipython"),
            "PYTHONDONTWRITEBYTECODE": "1",
            MAP_MODE_ENV_VAR: "still",
        }


class _KernelWithCleanup:
    """A sandboxed kernel whose sockets and folder are removed when it is terminated."""

    def __init__(
        self, process: SandboxedProcess, bridge: NetworkBridge | None, check_server: CheckServer, folder: Path
    ) -> None:
        self._process = process
        self._bridge = bridge
        self._check_server = check_server
        self._folder = folder

    def is_alive(self) -> bool:
        return self._process.is_alive()

    def exit_reason(self) -> str:
        return self._process.exit_reason()

    def cpu_seconds(self) -> float:
        return self._process.cpu_seconds()

    def terminate(self) -> None:
        self._process.terminate()
        self._check_server.close()
        if self._bridge:
            self._bridge.close()
        shutil.rmtree(self._folder, ignore_errors=True)


def read_untrusted_file(root: Path, parts: Iterable[str]) -> bytes:
    """Read a file below a folder that the submission may change at any time.

    Return b"" unless it is a small regular file. This never follows symlinks and never blocks.
    """
    *folders, name = parts
    with contextlib.ExitStack() as stack:
        try:
            dir_fd = os.open(root, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            stack.callback(os.close, dir_fd)
            for folder in folders:
                dir_fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=dir_fd)
                stack.callback(os.close, dir_fd)
            fd = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=dir_fd)
            stack.callback(os.close, fd)
            if not stat.S_ISREG(os.fstat(fd).st_mode):
                return b""
            content = os.read(fd, MAX_RECORD_BYTES + 1)
        except OSError:
            return b""
    return content if len(content) <= MAX_RECORD_BYTES else b""

"""Tests the limits that a command gets from its supervisor, with a small Python program in place of a kernel."""

import json
import os
import sys
from pathlib import Path

import pytest

from aurora_lab.grader.sandbox.base import MEBIBYTE, ResourceLimits, SandboxJob, describe_exit_code
from aurora_lab.grader.sandbox.process import ProcessSandbox
from aurora_lab.grader.sandbox.supervisor import exceeds_file_limits
from support.waiting import eventually

linux_only = pytest.mark.skipif(sys.platform != "linux", reason="the test reads /proc")

DESCRIBE_PROCESS = """
import json, os, resource
facts = {name: resource.getrlimit(getattr(resource, "RLIMIT_" + name)) for name in ("AS", "FSIZE", "CPU", "CORE")}
facts["streams"] = [os.readlink(f"/proc/self/fd/{fd}") for fd in range(3)]
facts["descriptors"] = len(os.listdir("/proc/self/fd"))
facts["leads_session"] = os.getsid(0) == os.getpid()
facts["niceness"] = os.nice(0)
facts["variable"] = os.environ.get("LESSON")
with open("facts.json", "w") as file:
    json.dump(facts, file)
"""


def run(folder: Path, command: list[str], limits: ResourceLimits) -> str:
    """Run a command to its end, and return why it ended."""
    job = SandboxJob(command, {"LESSON": "05"}, folder, [folder], folder, limits=limits)
    kernel = ProcessSandbox().start(job)
    try:
        eventually(lambda: not kernel.is_alive(), "the command has ended")
        return kernel.exit_reason()
    finally:
        kernel.terminate()


@linux_only
def test_command_gets_its_limits_a_lower_priority_and_none_of_the_graders_files(tmp_path):
    limits = ResourceLimits(address_space_bytes=1 << 30, file_size_bytes=5000, cpu_seconds=70)
    assert run(tmp_path, [sys.executable, "-IS", "-c", DESCRIBE_PROCESS], limits) == "It exited on its own."
    assert json.loads((tmp_path / "facts.json").read_text()) == {
        "AS": [1 << 30, 1 << 30],
        "FSIZE": [5000, 5000],
        "CPU": [70, 70],
        "CORE": [0, 0],
        "streams": ["/dev/null"] * 3,
        "descriptors": 4,  # the streams, and the folder that is being listed
        "leads_session": True,
        "niceness": min(19, os.nice(0) + 5),
        "variable": "05",
    }


def test_command_that_cannot_start_blames_the_sandbox_but_one_that_exits_with_that_code_does_not(tmp_path):
    reason = run(tmp_path, [str(tmp_path / "missing")], ResourceLimits())
    assert reason.startswith("The sandbox could not be set up: FileNotFoundError")
    script = "echo forged >&2; exit 126"
    assert run(tmp_path, ["/bin/sh", "-c", script], ResourceLimits()) == "It ended with exit code 126."


def test_files_of_all_folders_count_together_up_to_the_exact_limit(tmp_path):
    for name in ("a/deep/one", "b/two", "elsewhere/three"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_bytes(b"0123456789" * 1000)
        with (tmp_path / name).open() as file:
            os.fsync(file.fileno())  # some file systems count a file's blocks only once they are written
    (tmp_path / "b" / "link").symlink_to(tmp_path / "elsewhere")
    size = sum(
        (tmp_path / name).lstat().st_blocks * 512 for name in ("a/deep", "a/deep/one", "b/two", "b/link")
    )
    folders = [str(tmp_path / name) for name in ("a", "b", "missing", "elsewhere/three")]
    assert [
        exceeds_file_limits(folders, {"files": files, "total_file_bytes": total})
        for files, total in ((4, size), (3, size), (4, size - 1))
    ] == [False, True, True]


def test_folder_too_deep_to_scan_counts_as_over_the_limit(tmp_path):
    assert exceeds_file_limits([str(tmp_path) + "/deep" * 2000], {"files": 9, "total_file_bytes": 9})


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        (122, "It stored more than 7 files, or more than 3 MiB in files, and was killed."),
        (128, "It ended with exit code 128."),
        (129, "It was killed by SIGHUP."),
        (255, "It ended with exit code 255."),
    ],
)
def test_exit_code_is_a_signal_only_if_there_is_such_a_signal(code, reason):
    assert describe_exit_code(code, ResourceLimits(files=7, total_file_bytes=3 * MEBIBYTE)) == reason


@pytest.mark.parametrize(("others", "maximum"), [(None, None), (0, 40), (500, 540)])
def test_process_rlimit_leaves_room_for_threads_and_for_the_users_other_programs(tmp_path, others, maximum):
    job = SandboxJob([], {}, tmp_path, [], tmp_path, limits=ResourceLimits(processes=10))
    assert job.as_spec(other_threads=others)["limits"]["rlimits"].get("NPROC") == maximum

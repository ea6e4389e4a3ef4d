"""Tests how a class is split among Dask's workers and how their failures are reported, on a fake scheduler."""

import shlex
import sys
from concurrent.futures import Future
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.grader import distributed
from aurora_lab.grader.distributed import (
    NO_DASHBOARD,
    SETUP_HELP,
    UV_RUN,
    DistributedGradingError,
    grade_on_dask,
)
from aurora_lab.grader.forked import GRADER_MODULES, SharedResources
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.report import Submission
from aurora_lab.grader.sandbox.base import SandboxError
from support.course.pasted_blocks import read_blocks, read_markdown
from support.fakes.script import patch_imports

ADDRESS = "tls://scheduler.test:8786"
WORKER_COMMAND = f"{UV_RUN} dask worker {ADDRESS} --nthreads 1 {NO_DASHBOARD}"
SANDBOX_NOTICE = "A worker's sandbox: lesson.ipynb."
"""The fake gives a file's name as its sandbox."""
SHARED = SharedResources(Path("templates"))


class FakeDask(nullcontext):
    """The module `distributed` and its client. Tasks run in this process."""

    def __init__(self) -> None:
        super().__init__()
        self.job_counts = [2]
        self.seconds_without_workers = 0.0
        self.loses_workers = False
        self.without_sandbox: set[str] = set()
        self.worker = ""
        self.batches: list[list[str]] = []
        self.shared_runtimes: list[tuple[str, ...]] = []

    def Client(self, address, timeout):  # noqa: N802
        if address != ADDRESS:
            raise (OSError if address[-1].isdigit() else ValueError)(f"nothing after {timeout} s")
        return self

    def wait_for_workers(self, count, timeout):
        if self.seconds_without_workers > timeout or count > len(self.job_counts):
            raise TimeoutError

    def nthreads(self):
        return {f"worker-{number}": 1 for number in range(len(self.job_counts))}

    def get_worker(self):
        return SimpleNamespace(address=self.worker)

    def run_on_scheduler(self, _function):
        return False

    def run(self, function):
        if function is distributed.is_open_to_strangers:
            return dict.fromkeys(self.nthreads(), False)
        assert function() >= 1
        return dict(zip(self.nthreads(), self.job_counts, strict=True))

    def submit(self, function, *arguments, pure, workers, allow_other_workers):
        assert allow_other_workers == bool(workers)  # otherwise a batch would wait forever for a lost worker
        self.worker = min(workers or self.nthreads())
        assert pure is False  # otherwise Dask would grade two equal batches only once
        future = Future()
        try:
            future.set_result(function(*arguments))
        except (OSError, distributed.WorkerSandboxError) as error:
            future.set_exception(error)
        return future

    def wait(self, futures, timeout, return_when):
        assert (timeout > 0, return_when) == (True, "FIRST_COMPLETED")
        if self.loses_workers:
            self.loses_workers, self.seconds_without_workers = False, 60
            raise TimeoutError
        return SimpleNamespace(done=[futures.pop()])

    def grade_notebooks(self, paths, options, jobs):
        assert (options, jobs >= 1) == (GradeOptions(runtime="embedded", shared=SHARED), True)
        if self.worker in self.without_sandbox:
            raise SandboxError("namespaces are forbidden")
        self.batches.append([path.read_text() for path in paths])
        if "poison" in self.batches[-1]:
            raise OSError("out of memory")
        return [Submission(str(path), path.name, trouble=path.read_text()) for path in paths]

    def sharing(self, *arguments):
        self.shared_runtimes.append(arguments)
        return nullcontext(SHARED)


@pytest.fixture
def dask(monkeypatch):
    fake = FakeDask()
    monkeypatch.setitem(sys.modules, "distributed", fake)
    patch_imports(monkeypatch, distributed, grade_notebooks=fake.grade_notebooks, sharing=fake.sharing)
    distributed._worker_resources.cache_clear()
    yield fake
    distributed._worker_resources.cache_clear()


def grade(folder: Path, contents, address: str = ADDRESS) -> tuple[dict[str, Submission], list[str]]:
    """Grade files of the same name. Return the submissions by their folder, and the notices."""
    paths = [folder / f"learner-{content}" / "lesson.ipynb" for content in contents]
    for path, content in zip(paths, contents, strict=True):
        path.parent.mkdir()
        path.write_text(str(content))
    graded, notices = [], []
    grade_on_dask(address, paths, GradeOptions(runtime="embedded"), graded.append, notices.append)
    assert sorted(item.name for item in graded) == sorted(map(str, paths))
    return {Path(item.name).parent.name: item for item in graded}, notices


@pytest.mark.parametrize(
    ("job_counts", "count", "sizes"),
    [
        ([1], 7, [3, 3, 1]),
        ([1, 2], 14, [6, 6, 2]),
        ([8, 8], 5, [3, 2]),
        ([8], 4, [4]),
        ([2, 2, 2], 2, [1, 1]),
    ],
)
def test_batches_keep_a_worker_busy_and_leave_work_for_every_worker(dask, tmp_path, job_counts, count, sizes):
    dask.job_counts = job_counts
    graded, notices = grade(tmp_path, range(count))
    assert [len(batch) for batch in dask.batches] == sizes
    assert {name: (item.sandbox, item.trouble) for name, item in graded.items()} == {
        f"learner-{number}": ("lesson.ipynb", str(number)) for number in range(count)
    }
    assert (notices, dask.shared_runtimes) == ([SANDBOX_NOTICE], [("embedded", *GRADER_MODULES)])


def test_failed_worker_costs_only_its_own_batch(dask, tmp_path):
    dask.job_counts = [1, 1]
    graded, _ = grade(tmp_path, ["poison", "a", "b"])
    failed = "The worker failed: out of memory"
    assert {name: item.trouble for name, item in graded.items()} == {
        "learner-poison": failed,
        "learner-a": failed,
        "learner-b": "b",
    }


def test_worker_without_a_sandbox_is_reported_once_and_others_grade_its_notebooks(dask, tmp_path):
    dask.job_counts, dask.without_sandbox = [1, 1], {"worker-0"}
    graded, notices = grade(tmp_path, "abcd")
    assert [item.trouble for _, item in sorted(graded.items())] == list("abcd")
    assert notices == [
        "The worker worker-0 has no sandbox, and grades nothing: namespaces are forbidden",
        SANDBOX_NOTICE,
    ]


def test_no_notebook_gets_a_result_if_no_worker_has_a_sandbox(dask, tmp_path):
    dask.job_counts, dask.without_sandbox = [1, 1], {"worker-0", "worker-1"}
    (path := tmp_path / "lesson.ipynb").touch()
    graded, notices = [], []
    with pytest.raises(DistributedGradingError, match="No worker has a sandbox"):
        grade_on_dask(ADDRESS, [path], GradeOptions(runtime="embedded"), graded.append, notices.append)
    assert (graded, [notice.split()[2] for notice in notices]) == ([], ["worker-0", "worker-1"])


@pytest.mark.usefixtures("dask")
@pytest.mark.parametrize(
    "address",
    ["tcp://scheduler.test:8786", "tcp://127.0.0.1:8786", "scheduler.test:8786", "ws://scheduler.test:8786"],
)
def test_address_without_tls_is_refused_with_the_commands(tmp_path, address):
    with pytest.raises(DistributedGradingError, match="needs a tls:// address") as refusal:
        grade(tmp_path, ["a"], address)
    assert str(refusal.value).endswith(SETUP_HELP)


def test_errors_give_the_commands_of_the_manual():
    script = "".join(read_blocks(read_markdown("docs/instructors/grading-on-several-machines.md")))
    commands = SETUP_HELP.strip().splitlines()[1:]
    assert list(map(shlex.split, commands)) == list(map(shlex.split, script.replace("\\\n", "").splitlines()))


def test_machine_that_cannot_be_checked_gets_no_notebook(dask, tmp_path):
    def run(_function):
        raise AttributeError("another version")

    dask.run = run
    with pytest.raises(DistributedGradingError, match=r"need this version of aurora-lab.*another version"):
        grade(tmp_path, ["a"])
    assert dask.batches == []


@pytest.mark.parametrize("state", [{"seconds_without_workers": 4}, {"loses_workers": True}])
def test_missing_workers_are_reported_and_waited_for(dask, tmp_path, state):
    vars(dask).update(state)
    _, notices = grade(tmp_path, ["a"])
    assert notices == [
        f"The scheduler at {ADDRESS} has no workers. To start one on a machine with the key: {WORKER_COMMAND}",
        SANDBOX_NOTICE,
    ]


def test_grading_ends_after_five_minutes_without_workers(dask, tmp_path):
    dask.seconds_without_workers = 301
    with pytest.raises(DistributedGradingError, match=f"no workers for 5 minutes.*: {WORKER_COMMAND}$"):
        grade(tmp_path, ["a"])


@pytest.mark.usefixtures("dask")
@pytest.mark.parametrize("address", ["tls://other.test:1", "tls://nonsense"])
def test_unreachable_scheduler_is_named_with_the_cause(tmp_path, address):
    with pytest.raises(DistributedGradingError, match=f"scheduler at {address}. .*: nothing after 20 s\n"):
        grade(tmp_path, ["a"], address)


def test_missing_dask_gets_the_command_that_installs_it(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "distributed", None)
    with pytest.raises(DistributedGradingError, match=r"(?s)needs Dask.* uv run --group machines"):
        grade(tmp_path, ["a"])

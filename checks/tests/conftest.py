"""Being here, it lets every test import the helpers that lie beside it; and gives tests servers to run."""

from __future__ import annotations

import gc
import os
import signal
import sys
import tempfile
from collections import Counter
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, settings

from aurora_lab.emulator.runtime.base import Runtime, RuntimeUnavailableError
from aurora_lab.emulator.runtime.select import select_runtime
from support import first_imports, left_out, read_once, shares, side_by_side
from support.aws_programs import version_2
from support.local_region import remove_template
from support.server_place import server_place

SECONDS = 300
"""What a test may take, unless its mark `timeout` says more."""

# Making up inputs takes long where the machine is busy: that says nothing about them.
settings.register_profile(
    "busy machine", deadline=None, max_examples=50, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("busy machine")


def pytest_addoption(parser: pytest.Parser) -> None:
    """How `.ci/run` takes turns."""
    group = parser.getgroup("general")
    group.addoption(
        "--share", metavar="K/N", help="run one of N shares of the chosen tests; together they are all"
    )
    group.addoption(
        "--and-share", metavar="K/N", help="also run one of N shares of the tests that are left to CI"
    )


def pytest_configure() -> None:
    """Surroundings in which the tests' programs run as a learner's do."""
    # Where Python may keep no bytecode, each of thousands of processes compiles its program anew.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    # A script's job in the background ignores Ctrl-C, and so would the programs that the tests interrupt.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    # So would those that `nohup` has started ignore a closed terminal. What is caught is not ignored by programs.
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda _number, _frame: None)
    # Root's servers run as another user, who may not enter a temporary folder of root's own, as `pam_tmpdir` makes it.
    temporary = Path(tempfile.gettempdir()).resolve()
    if os.geteuid() == 0 and not all(path.stat().st_mode & 0o001 for path in (temporary, *temporary.parents)):
        os.environ["TMPDIR"] = tempfile.tempdir = "/tmp"
    read_once.share_service_models()
    read_once.share_rsa_keys()


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config: pytest.Config) -> None:
    """What nobody has to type. In pyproject.toml it would also hold for who grades and has no such plugins."""
    chosen = config.option
    if chosen.timeout is None:
        chosen.timeout = SECONDS
    if chosen.numprocesses is None and not hasattr(config, "workerinput"):
        chosen.numprocesses = "auto"
        chosen.loadscopereorder = False


def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """How many processes that is."""
    return side_by_side.processes(config.args)


def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> side_by_side.SideBySide:
    return side_by_side.SideBySide(config, log)


@pytest.hookimpl(wrapper=True)
def pytest_collection(session: pytest.Session) -> Generator[None, object, object]:
    """One of several processes that run all tests reads other files first than the others.

    Modules and tests stay to the end, so the garbage collector need not go through them again and again.
    """
    gc.disable()
    config = session.config
    worker = getattr(config, "workerinput", None)
    if worker and config.args_source is pytest.Config.ArgsSource.TESTPATHS:
        files = sorted(Path(__file__).parent.glob("*/test_*.py"))
        first_imports.import_own(files, int(worker["workerid"].removeprefix("gw")), worker["workercount"])
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> Generator[None, None, None]:
    """Marks before pytest looks at them; the order after pytest-randomly has shuffled it."""
    left_out.mark_containers(items)
    yield
    share, and_share = config.getoption("--share"), config.getoption("--and-share")
    # Of a share's failed tests, all are in that share; dealt anew, they would be in another one.
    if config.getoption("lf", default=False):
        share, and_share = None, and_share and "1/1"
    try:
        left_out.leave_out(config, items, and_share)
        if share:
            config.hook.pytest_deselected(items=shares.deal(items, share))
    except shares.NoShareError as error:
        raise pytest.UsageError(str(error)) from error
    side_by_side.longest_first(items)


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    """A process of several tells the first one what it left out."""
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput[left_out.OUTPUT] = dict(session.config.stash.get(left_out.LEFT_OUT, {}))


def pytest_unconfigure() -> None:
    """What regions had in common goes after the last of them."""
    remove_template()
    gc.unfreeze()  # otherwise Python, as it ends, warns of sockets that libraries' modules hold


def pytest_testnodedown(node: Any) -> None:
    """All processes collect the same tests, and so leave out the same."""
    node.config.stash[left_out.LEFT_OUT] = Counter(getattr(node, "workeroutput", {}).get(left_out.OUTPUT, {}))


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    """The last lines of a run name what it has left out."""
    if left := config.stash.get(left_out.LEFT_OUT, None):
        terminalreporter.write_sep("-", "not everything was run")
        terminalreporter.write_line(left_out.sentence(left))
    if share := config.getoption("--share"):
        terminalreporter.write_line(f"This was share {share} of the chosen tests. All of them: --share=1/1")


@pytest.fixture
def server_folder() -> Iterator[Path]:
    """A folder with a short path that the servers' user can reach, on memory-backed disk where it fits.

    Afterwards it is gone, and so is every server that still runs on files in it.
    """
    with server_place() as folder:
        yield folder


@pytest.fixture(scope="session")
def aws_2() -> Iterator[str]:
    """The program `aws` of version 2; skipped with the reason where there is none."""
    with tempfile.TemporaryDirectory(prefix="aurora-lab-aws-") as folder:
        Path(folder).chmod(0o755)  # submissions run as another user
        yield version_2(Path(folder))


@pytest.fixture(scope="session")
def no_engine() -> str | None:
    """Why no container can run here; None where one can. Makes the node image where it is missing."""
    try:
        runtime, _ = select_runtime("containers", Path("/nowhere"))
    except RuntimeUnavailableError as error:
        return str(error)
    runtime.close()
    return None


@pytest.fixture(scope="session")
def embedded_runtime() -> Iterator[Runtime]:
    chosen, _ = select_runtime("embedded", Path("/nowhere"))
    yield chosen
    chosen.close()


@pytest.fixture(scope="session")
def containers_runtime(no_engine: str | None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Runtime]:
    """The container runtime, one for a run; skipped with the reason where there is no engine."""
    if no_engine:
        pytest.skip(f"containers cannot run here: {no_engine}")
    chosen, _ = select_runtime("containers", tmp_path_factory.mktemp("home"))
    yield chosen
    chosen.close()


@pytest.fixture(params=["embedded", pytest.param("containers", marks=pytest.mark.containers)])
def runtime(request: pytest.FixtureRequest, server_folder: Path) -> Iterator[Runtime]:
    """Each runtime in turn; what it runs below `server_folder` ends with the test."""
    chosen: Runtime = request.getfixturevalue(f"{request.param}_runtime")
    yield chosen
    for server in chosen.find_orphans(server_folder, ()):
        server.kill()

"""pytest hooks, and fixtures for runtimes. Because this file is here, every test can import `support`."""

from __future__ import annotations

import gc
import os
import pkgutil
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
from support import fixtures
from support.aws_cli import find_or_install_aws_cli_v2
from support.live.region import remove_template
from support.plugins import caching, ci_only, precompile, scheduling, shares, terraform_lessons
from support.temp_folders import temporary_server_folder

DEFAULT_TIMEOUT_SECONDS = 300
"""The time limit of a test that has no `timeout` mark."""

# On a busy machine, generating inputs is slow even if the strategies are fine.
settings.register_profile(
    "busy machine", deadline=None, max_examples=50, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("busy machine")


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    """Load the shared fixtures, and add the options with which `.ci/run` selects its share of the tests."""
    # pytest reads `pytest_plugins` only in a conftest.py at the top of the repository.
    for module in pkgutil.iter_modules(fixtures.__path__, f"{fixtures.__name__}."):
        pluginmanager.import_plugin(module.name)
    group = parser.getgroup("general")
    group.addoption(
        "--share", metavar="K/N", help="run one of N shares of the chosen tests; together they are all"
    )
    group.addoption(
        "--and-share", metavar="K/N", help="also run one of N shares of the tests that are left to CI"
    )


def pytest_configure() -> None:
    """Set up this process so that its subprocesses behave as they do for a learner."""
    # Without cached bytecode, each of thousands of subprocesses would compile its modules again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    # A script's background job ignores SIGINT, and the programs that the tests interrupt would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    # The same goes for SIGHUP under `nohup`. Unlike SIG_IGN, a handler isn't inherited across exec.
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda _number, _frame: None)
    # When the tests run as root, the database servers run as another user, who can't enter the private temporary
    # folder that `pam_tmpdir` creates.
    temporary = Path(tempfile.gettempdir()).resolve()
    if os.geteuid() == 0 and not all(path.stat().st_mode & 0o001 for path in (temporary, *temporary.parents)):
        os.environ["TMPDIR"] = tempfile.tempdir = "/tmp"
    caching.cache_service_models()
    caching.reuse_rsa_keys()


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config: pytest.Config) -> None:
    """Set default options. In pyproject.toml they would also apply to grading, where these plugins are missing."""
    options = config.option
    if options.timeout is None:
        options.timeout = DEFAULT_TIMEOUT_SECONDS
    if options.numprocesses is None and not hasattr(config, "workerinput"):
        options.numprocesses = "auto"
        options.loadscopereorder = False


def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """Return the number of workers for `-n auto`."""
    return scheduling.worker_count(config.args)


def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> scheduling.WorkUnitScheduling:
    return scheduling.WorkUnitScheduling(config, log)


@pytest.hookimpl(wrapper=True)
def pytest_collection(session: pytest.Session) -> Generator[None, object, object]:
    """Precompile this worker's part of the test files, and collect with the garbage collector off.

    Modules and test items live until the end of the run, so `gc.freeze` exempts them from later garbage collections.
    """
    gc.disable()
    config = session.config
    worker = getattr(config, "workerinput", None)
    if worker and config.args_source is pytest.Config.ArgsSource.TESTPATHS:
        files = sorted(Path(__file__).parent.rglob("test_*.py"))
        precompile.import_worker_files(
            files, int(worker["workerid"].removeprefix("gw")), worker["workercount"]
        )
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> Generator[None, None, None]:
    """Add marks before pytest selects by them. Deselect and sort after pytest-randomly has shuffled the tests."""
    ci_only.mark_container_tests_ci(items)
    terraform_lessons.mark_terraform_lessons(items)
    yield
    share, and_share = config.getoption("--share"), config.getoption("--and-share")
    # With --lf, all remaining tests come from one share. Splitting them again would move some to other shares.
    if config.getoption("lf", default=False):
        share, and_share = None, and_share and "1/1"
    try:
        ci_only.deselect_ci_tests(config, items, and_share)
        if share:
            config.hook.pytest_deselected(items=shares.select_share(items, share))
    except shares.InvalidShareError as error:
        raise pytest.UsageError(str(error)) from error
    scheduling.sort_longest_first(items)


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    """On an xdist worker, report the counts of deselected tests to the controller."""
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput[ci_only.WORKER_OUTPUT_KEY] = dict(
            session.config.stash.get(ci_only.DESELECTED_COUNTS, {})
        )


def pytest_unconfigure() -> None:
    """Delete the cluster template that the regions have shared."""
    remove_template()
    gc.unfreeze()  # otherwise Python warns at exit about sockets that libraries' modules hold


def pytest_testnodedown(node: Any) -> None:
    """Store a worker's counts of deselected tests. They are the same on all workers."""
    node.config.stash[ci_only.DESELECTED_COUNTS] = Counter(
        getattr(node, "workeroutput", {}).get(ci_only.WORKER_OUTPUT_KEY, {})
    )


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    """Print which tests were left out."""
    if deselected := config.stash.get(ci_only.DESELECTED_COUNTS, None):
        terminalreporter.write_sep("-", "not everything was run")
        terminalreporter.write_line(ci_only.format_summary(deselected))
    if share := config.getoption("--share"):
        terminalreporter.write_line(f"This was share {share} of the chosen tests. All of them: --share=1/1")


@pytest.fixture
def server_folder() -> Iterator[Path]:
    """A folder with a short path that the servers' user can access, in memory if there is room.

    Teardown kills every server that still runs in the folder, and deletes it.
    """
    with temporary_server_folder() as folder:
        yield folder


@pytest.fixture(scope="session")
def aws_cli_v2() -> Iterator[str]:
    """The path of AWS CLI version 2. Skips the test if it isn't available."""
    with tempfile.TemporaryDirectory(prefix="aurora-lab-aws-") as folder:
        Path(folder).chmod(0o755)  # submissions run as another user
        yield find_or_install_aws_cli_v2(Path(folder))


@pytest.fixture(scope="session")
def container_skip_reason() -> str | None:
    """The reason why containers can't run here, or None if they can. Builds the node image if it is missing."""
    try:
        runtime, _ = select_runtime("containers", Path("/nowhere"))
    except RuntimeUnavailableError as error:
        return str(error)
    runtime.close()
    return None


@pytest.fixture(scope="session")
def embedded_runtime() -> Iterator[Runtime]:
    embedded, _ = select_runtime("embedded", Path("/nowhere"))
    yield embedded
    embedded.close()


@pytest.fixture(scope="session")
def containers_runtime(
    container_skip_reason: str | None, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Runtime]:
    """The container runtime. Skips the test if there is no container engine."""
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    containers, _ = select_runtime("containers", tmp_path_factory.mktemp("home"))
    yield containers
    containers.close()


@pytest.fixture(params=["embedded", pytest.param("containers", marks=pytest.mark.containers)])
def runtime(request: pytest.FixtureRequest, server_folder: Path) -> Iterator[Runtime]:
    """Each runtime in turn. Teardown kills the servers that run below `server_folder`."""
    selected: Runtime = request.getfixturevalue(f"{request.param}_runtime")
    yield selected
    for server in selected.find_orphans(server_folder, ()):
        server.kill()

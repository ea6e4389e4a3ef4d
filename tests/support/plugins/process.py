"""Sets up the test process: default options, signals, caches and collection."""

import atexit
import gc
import os
import signal
import socket
import sys
import tempfile
from collections.abc import Generator
from pathlib import Path

import boto3
import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from aurora_lab.common.environment import no_proxy_for_loopback
from support import TESTS_FOLDER
from support.environment import OFFLINE
from support.live.region import remove_template
from support.plugins import caching, precompile
from support.plugins.selection import DEFAULT, find_unneeded_files, requested_set

DEFAULT_TIMEOUT_SECONDS = 300
"""The time limit of a test that has no `timeout` mark."""
MAX_WORKERS_ON_MACOS = 3
"""Each server takes one of macOS's 32 shared memory segments, and a worker runs about five at its peak.

The rest is left for the user's own region.
"""

# On a busy machine, generating inputs is slow even if the strategies are fine.
settings.register_profile(
    "busy machine",
    derandomize=True,
    deadline=None,
    max_examples=50,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("busy machine")
# Hypothesis would parse every loaded module for constants to try. That is slow, and the examples would depend on
# which tests have run before.
providers.is_local_module_file = lambda _path: False


def pytest_configure(config: pytest.Config) -> None:
    """Set up this process so that its subprocesses behave as they do for a learner."""
    # Without cached bytecode, each of thousands of subprocesses would compile its modules again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    # The developer's own profile and connection settings would reach the clients that tests create.
    for name in [name for name in os.environ if name.startswith(("AWS_", "PG"))]:
        del os.environ[name]
    os.environ.update(OFFLINE | no_proxy_for_loopback(os.environ))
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
    # `gc.freeze` below hides the owner of Hypothesis's own generator from it.
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed")
    # xdist's workers have threads. pexpect's child only calls exec, so it needs none of their locks.
    config.addinivalue_line(
        "filterwarnings", "ignore:.* is multi-threaded, use of forkpty:DeprecationWarning"
    )
    caching.cache_service_models()
    caching.reuse_rsa_keys()
    caching.cache_compiled_checks()
    caching.cache_course_features()
    atexit.register(_close_xray_socket)


def _close_xray_socket() -> None:
    """AWS's driver imports aws_xray_sdk, which opens a UDP socket. Python would warn about it at exit."""
    if xray := sys.modules.get("aws_xray_sdk.core"):
        for value in vars(xray.xray_recorder.emitter).values():
            if isinstance(value, socket.socket):
                value.close()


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
    """Each worker imports all tests, which only pays if they wait for servers. The default set mostly computes."""
    if len(config.args) == 1 and ("::" in config.args[0] or config.args[0].endswith(".py")):
        return 0
    processors = os.cpu_count() or 1
    workers = processors if requested_set(config) == DEFAULT else 2 * processors + 1
    return min(workers, MAX_WORKERS_ON_MACOS) if sys.platform == "darwin" else workers


def pytest_report_header(config: pytest.Config) -> str | None:
    if config.args_source is pytest.Config.ArgsSource.TESTPATHS:
        return "Collecting the tests, which can take a minute. The first run also downloads the database servers."
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection(session: pytest.Session) -> Generator[None, object, object]:
    """Precompile this worker's part of the test files, and collect with the garbage collector off.

    Modules and test items live until the end of the run, so `gc.freeze` exempts them from later garbage collections.
    """
    gc.disable()
    config = session.config
    worker = getattr(config, "workerinput", None)
    if worker and config.args_source is pytest.Config.ArgsSource.TESTPATHS:
        files = sorted(set(TESTS_FOLDER.rglob("test_*.py")) - find_unneeded_files(config))
        precompile.import_worker_files(
            files, int(worker["workerid"].removeprefix("gw")), worker["workercount"]
        )
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def pytest_runtest_logfinish() -> None:
    """Drop boto3's default session, which keeps the credentials and the Region of the first test that used it."""
    boto3.DEFAULT_SESSION = None


def pytest_unconfigure() -> None:
    """Delete the cluster template that the regions have shared."""
    remove_template()

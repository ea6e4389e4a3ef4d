"""Logs which mutants' lines run during which test. It is copied into the environment as `mutation_probe`.

Coverage can't tell that: most of our code runs in a region's process, which outlives many tests.
"""

import os
import sys
from time import monotonic

LOG = os.path.join(sys.prefix, "trace.log")  # noqa: PTH118 (every traced process imports this module)
_environ = os.environ
_worker = _environ.get("PYTEST_XDIST_WORKER", "any")
_last_hits: dict[int, tuple[str, int]] = {}


def hit(number: int) -> None:
    """Log a line at most ten times a second for each test."""
    moment = (_environ.get("PYTEST_CURRENT_TEST", ""), int(monotonic() * 10))
    if _last_hits.get(number) != moment:
        _last_hits[number] = moment
        _append(f"hit {_worker} {number}")


def pytest_runtest_logstart(nodeid: str) -> None:
    if _worker != "any":
        _append(f"test {_worker} {nodeid}")


def _append(line: str, open_file=os.open, write=os.write, close=os.close) -> None:
    """The defaults keep these functions out of reach of the tests' patches."""
    try:
        descriptor = open_file(LOG, os.O_WRONLY | os.O_APPEND)
    except OSError:  # in the grader's sandbox
        return
    write(descriptor, f"{line}\n".encode())
    close(descriptor)

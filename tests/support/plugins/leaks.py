"""Fails a file of tests that leaves a thread, a process, a patched module or a changed environment behind.

Looking takes longer than most tests, so it happens once for each file. What a test starts may belong to a fixture that
other files share, such as a server. It then has to be gone once that fixture has been torn down.
"""

import inspect
import os
import sys
import threading
import time
import types
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any
from uuid import uuid4

import psutil
import pytest

from aurora_lab.common.timeouts import load_factor

WATCHED_LIBRARIES = frozenset(
    {"boto3", "builtins", "os", "psutil", "psycopg", "pymysql", "shutil", "socket", "subprocess", "time"}
)
SINGLETON_THREADS = {"postgis"}
"""One such thread serves all servers of a process, so it belongs to no test."""
OWNER_VARIABLE = "PYTEST_OWNER"
"""Differs for each file, and identifies its processes after they have detached from their parent."""
PER_TEST_VARIABLES = {OWNER_VARIABLE, "PYTEST_CURRENT_TEST"}
MISSING = object()

Change = tuple[str, Callable[[], bool]]
"""A description, and a function that says whether the change is still there."""


@dataclass(frozen=True)
class Leftover:
    description: str
    remains: Callable[[], bool]
    shared_fixtures: list[pytest.FixtureDef]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("exit_seconds", "how long a stopped thread or process may take to exit", default="15")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(LeakDetector())


class LeakDetector:
    def __init__(self) -> None:
        self.owner = ""
        self.threads: set[threading.Thread] = set()
        self.pids: set[int] = set()
        self.module_count = 0
        self.namespaces: dict[str, list[tuple[str, Mapping[str, Any], dict[str, Any]]]] = {}
        self.environment: dict[str, str] = {}
        self.originals: dict[tuple[str, str], object] = {}
        self.leftovers: list[Leftover] = []
        self.fixtures: set[pytest.FixtureDef] = set()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self) -> None:
        if not self.owner:
            self.owner = os.environ[OWNER_VARIABLE] = uuid4().hex
        if not self.threads:
            self.threads = set(threading.enumerate())
            self.pids = set(psutil.pids())
            self.environment = dict(os.environ)
        if len(sys.modules) != self.module_count:
            self._watch_new_modules()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(self, item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
        try:
            yield
        finally:
            if isinstance(item, pytest.Function):
                # Unlike `fixturenames`, this has the fixtures that were requested dynamically.
                self.fixtures.update(item._request._fixture_defs.values())
            if nextitem is None or nextitem.path != item.path:
                self._record(item.nodeid.partition("::")[0])
            due = [each for each in self.leftovers if not any(map(_is_active, each.shared_fixtures))]
            self.leftovers = [each for each in self.leftovers if each not in due]
        started = time.monotonic()
        while due := [each for each in due if each.remains()]:
            if time.monotonic() - started >= float(item.config.getini("exit_seconds")) * load_factor():
                pytest.fail("\n".join(each.description for each in due), pytrace=False)
            time.sleep(0.01)

    def _record(self, file: str) -> None:
        shared = [
            each for each in self.fixtures if _is_active(each) and inspect.isgeneratorfunction(each.func)
        ]
        for what, remains in (*self._threads(), *self._processes(), *self._variables(), *self._patches()):
            self.leftovers.append(Leftover(f"A test in {file} left {what} behind", remains, shared))
        self.owner = ""
        self.fixtures.clear()

    def _threads(self) -> Iterator[Change]:
        before, self.threads = self.threads, set(threading.enumerate())
        for thread in self.threads - before:
            # A dummy stands for a thread of a C library, and stays listed after that has exited.
            if not isinstance(thread, threading._DummyThread) and thread.name not in SINGLETON_THREADS:
                yield f"the thread {thread.name}", thread.is_alive

    def _processes(self) -> Iterator[Change]:
        before, self.pids = self.pids, set(psutil.pids())
        for pid in self.pids - before:
            with suppress(psutil.Error):
                process = psutil.Process(pid)
                if process.ppid() == os.getpid() or process.environ().get(OWNER_VARIABLE) == self.owner:
                    command = process.as_dict(["cmdline"])["cmdline"] or [process.name()]
                    yield f"the process {pid} ({' '.join(command)[:200]})", partial(_is_running, process)

    def _patches(self) -> Iterator[Change]:
        for owner, namespace, before in (each for watched in self.namespaces.values() for each in watched):
            if namespace != before:
                for name, value in before.items():
                    if namespace.get(name) is sys.modules.get(f"{owner}.{name}", MISSING):
                        continue  # Importing a submodule assigns it to its package.
                    if _is_constant(owner, name, value) and _differs(namespace, name, value):
                        original = self.originals.setdefault((owner, name), value)
                        yield f"a patch of {owner}.{name}", partial(_differs, namespace, name, original)
                before.clear()
                before.update(namespace)

    def _variables(self) -> Iterator[Change]:
        before, self.environment = self.environment, dict(os.environ)
        for name in dict(before.items() ^ self.environment.items()).keys() - PER_TEST_VARIABLES:
            original = self.originals.setdefault(("os.environ", name), before.get(name, MISSING))
            yield f"a change of ${name}", partial(_differs, os.environ, name, original)

    def _watch_new_modules(self) -> None:
        modules = sys.modules.copy()
        self.module_count = len(modules)
        for name in modules.keys() - self.namespaces.keys():
            if name in WATCHED_LIBRARIES or name.startswith("aurora_lab."):
                namespace = vars(modules[name])
                watched = self.namespaces[name] = [(name, namespace, namespace.copy())]
                for value in list(namespace.values()):
                    if isinstance(value, type) and value.__module__ == name:
                        watched.append((f"{name}.{value.__name__}", vars(value), vars(value).copy()))


def _is_active(fixture: pytest.FixtureDef) -> bool:
    return fixture.cached_result is not None


def _is_constant(owner: str, name: str, value: object) -> bool:
    """Return whether an attribute must not change. Upper-case names count only in our code: libraries reassign them."""
    if isinstance(value, types.LazyImportType):  # Its first use replaces it.
        return False
    return callable(value) or inspect.ismodule(value) or (name.isupper() and owner.startswith("aurora_lab."))


def _differs(namespace: Mapping[str, Any], name: str, original: object) -> bool:
    return namespace.get(name, MISSING) != original


def _is_running(process: psutil.Process) -> bool:
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False

"""Tests which sandbox level is chosen on machines without a container engine."""

from __future__ import annotations

import os
import subprocess
from types import SimpleNamespace

import pytest

from aurora_lab.emulator.runtime import container_engine
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.grader.sandbox import factory, process
from aurora_lab.grader.sandbox.base import SandboxError
from support.fakes.script import patch_everywhere, patch_imports

UID = 61200


class Machine:
    """`unshare` and `python` are those programs' exit codes, or what running them raises."""

    def __init__(self, patch, euid=0, unshare=0, python=0, platform="linux"):
        self.leases = []
        self._outcomes = {("unshare", None): unshare, ("python", UID): python}
        patch_everywhere(patch, container_engine, connect=self._connect)
        patch_imports(patch, factory, lease_unused_uid=self._lease)
        patch.setattr(factory, "sys", SimpleNamespace(platform=platform, executable="/private/python"))
        patch_imports(patch, factory, subprocess, run=self._run)
        for module in (factory, process):
            patch_imports(patch, module, os, geteuid=lambda: euid)

    def _connect(self):
        raise RuntimeUnavailableError("No engine answers.")

    def _lease(self):
        self.leases.append(UID)
        return SimpleNamespace(uid=UID, release=self.leases.clear)

    def _run(self, command, user, **options):
        # The leased user may be unable to enter the current folder, and a probe must not print or hang.
        assert (options["cwd"], options["capture_output"], options["timeout"] > 0) == ("/", True, True)
        outcome = self._outcomes["python" if "import aurora_lab" in command else command[0], user]
        if isinstance(outcome, Exception):
            raise outcome
        return subprocess.CompletedProcess(command, outcome)


@pytest.mark.parametrize(
    ("machine", "level", "private_network", "guest_uid", "description"),
    [
        ({"python": 1}, "user", True, None, "in namespaces of its own"),
        ({"unshare": 1}, "user", False, UID, "doesn't allow namespaces"),
        ({"unshare": FileNotFoundError()}, "user", False, UID, "doesn't allow namespaces"),
        ({"unshare": subprocess.TimeoutExpired("", 1)}, "user", False, UID, "doesn't allow namespaces"),
        ({"platform": "darwin"}, "user", False, UID, "doesn't allow namespaces"),
        ({"unshare": 1, "python": 1}, "limits", False, None, "in folders that every user may read)"),
        ({"euid": 1000}, "limits", False, None, "needs a container engine, or root)"),
    ],
)
def test_auto_takes_the_strongest_level_that_works(
    monkeypatch, *, machine, level, private_network, guest_uid, description
):
    leases = Machine(monkeypatch, **machine).leases
    sandbox = factory.create_sandbox()
    assert (sandbox.level, sandbox.has_private_network, sandbox.guest_uid) == (
        level,
        private_network,
        guest_uid,
    )
    assert description in sandbox.description
    assert leases == [UID] * (level == "user")
    sandbox.close()
    assert leases == []


@pytest.mark.parametrize(
    ("level", "machine", "message"),
    [
        ("container", {}, "container: No engine answers."),
        ("user", {"euid": 1000}, "user: only root can change to another user"),
        (
            "user",
            {"unshare": 1, "python": PermissionError()},
            "user: this machine doesn't allow namespaces, and other users can't read /private/python and aurora-lab",
        ),
    ],
)
def test_requested_level_is_never_replaced_by_a_weaker_one(monkeypatch, level, machine, message):
    Machine(monkeypatch, **machine)
    with pytest.raises(SandboxError) as caught:
        factory.create_sandbox(level)
    assert str(caught.value) == message

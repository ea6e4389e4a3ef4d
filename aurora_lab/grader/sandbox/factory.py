"""Chooses the sandbox in which a learner's code runs while it is graded.

There are three levels, from the strongest to the weakest:

    container  A container for each submission, with the container engine's limits. It sees only the files that a
               kernel needs, read-only, and can connect only to the region.
    user       A dedicated uid with resource limits. If root may create namespaces, files and network are
               restricted as in a container.
    limits     The grader's own uid with resource limits. This stops an honest learner's mistakes within seconds,
               but a dishonest learner can read whatever the grader can.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Sequence

from aurora_lab.common.environment import PYTHON_COMMAND
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.grader.forked import NOTHING_SHARED, SharedResources
from aurora_lab.grader.sandbox.base import Sandbox, SandboxError
from aurora_lab.grader.sandbox.process import ProcessSandbox
from aurora_lab.grader.sandbox.users import lease_unused_uid

SANDBOX_LEVELS = ("container", "user", "limits")


def create_sandbox(requested_level: str = "auto", shared: SharedResources = NOTHING_SHARED) -> Sandbox:
    """Create a sandbox of the requested level, or of the strongest available one for `auto`.

    Raise SandboxError if the level is unavailable. Kernels are forked from the fork server in `shared` where
    possible.
    """
    if requested_level not in ("auto", *SANDBOX_LEVELS):
        raise SandboxError(
            f"There is no sandbox level {requested_level!r}. The levels are {', '.join(SANDBOX_LEVELS)}."
        )
    errors = []
    for level in SANDBOX_LEVELS if requested_level == "auto" else (requested_level,):
        try:
            return _create_sandbox_of_level(level, shared)
        except SandboxError as error:
            errors.append(f"{level}: {error}")
    raise SandboxError("; ".join(errors))


def _create_sandbox_of_level(level: str, shared: SharedResources) -> Sandbox:
    if level == "limits":
        return ProcessSandbox(None, namespaces=False, shared=shared)
    if level == "user":
        if os.geteuid() != 0:
            raise SandboxError("only root can change to another user")
        return _create_user_sandbox(shared)
    from aurora_lab.grader.sandbox.container import ContainerSandbox

    try:
        return ContainerSandbox()
    except RuntimeUnavailableError as error:
        raise SandboxError(str(error)) from error


def _create_user_sandbox(shared: SharedResources) -> Sandbox:
    user = lease_unused_uid()
    has_namespaces = sys.platform == "linux" and not _command_fails(
        ["unshare", "--mount", "--pid", "--net", "--fork", "true"]
    )
    if not has_namespaces and _command_fails([*PYTHON_COMMAND, "-c", "import aurora_lab"], user.uid):
        user.release()
        raise SandboxError(
            f"this machine doesn't allow namespaces, and other users can't read {sys.executable} and aurora-lab"
        )
    return ProcessSandbox(user, namespaces=has_namespaces, shared=shared)


def _command_fails(command: Sequence[str], uid: int | None = None) -> bool:
    try:
        result = subprocess.run(
            command, user=uid, cwd="/", stdin=subprocess.DEVNULL, capture_output=True, timeout=30, check=False
        )
    except OSError, subprocess.TimeoutExpired:
        return True
    return result.returncode != 0

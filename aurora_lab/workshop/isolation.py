"""Runs a learner's server on one server: as their Unix user, with the grader's file system and memory limit.

It runs as root, in a child of the fork server. The processes are:

    the hub's child         passes on the hub's signals
      init                  in new mount, PID and IPC namespaces; enforces the memory limit, and takes all with it
        JupyterLab          as the learner, like everything below
          a fork server     only for this learner's region
"""

import os
import resource
import signal
import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from aurora_lab.grader import forkserver
from aurora_lab.grader.sandbox import supervisor
from aurora_lab.workshop.single_user import FORK_SERVER_VARIABLE


def run_isolated(spec: supervisor.Spec, serve: Callable[[], int]) -> int:
    """Call `serve` as the learner, and return its exit code. `spawner.py` writes the spec."""
    os.unshare(os.CLONE_NEWNS | os.CLONE_NEWPID | os.CLONE_NEWIPC)
    init = _fork(partial(_run_init, spec, serve))
    return os.waitstatus_to_exitcode(os.waitpid(init, 0)[1])


def _run_init(spec: supervisor.Spec, serve: Callable[[], int]) -> int:
    supervisor.prctl(supervisor.PR_SET_PDEATHSIG, signal.SIGKILL)
    supervisor.build_root_filesystem(spec)
    sockets = Path(os.environ[FORK_SERVER_VARIABLE]).parent
    sockets.mkdir(parents=True)
    os.chown(sockets, spec["uid"], spec["gid"])
    server = _fork(partial(_run_as_learner, spec, serve))
    spec["writable"] = []  # Their files aren't limited.
    list_pids = supervisor.other_pids
    while (code := supervisor.enforce_limits(server, spec, list_pids, -1)) == supervisor.EXIT_MEMORY_LIMIT:
        # As in a container, only the largest process dies. That is a kernel, which JupyterLab restarts.
        with suppress(ProcessLookupError):
            os.kill(max(list_pids(), key=supervisor.private_memory_bytes), signal.SIGKILL)
    return code


def _run_as_learner(spec: supervisor.Spec, serve: Callable[[], int]) -> int:
    os.closerange(3, supervisor.MAX_FILE_DESCRIPTORS)
    resource.setrlimit(resource.RLIMIT_NPROC, (spec["limits"]["processes"],) * 2)
    os.setgroups([])
    os.setgid(spec["gid"])
    os.setuid(spec["uid"])
    supervisor.prctl(supervisor.PR_SET_NO_NEW_PRIVS, 1)
    supervisor.prctl(supervisor.PR_SET_DUMPABLE, 1)  # Or it couldn't read its own entries in /proc.
    os.chdir(os.environ["HOME"])
    with socket.create_server(os.environ[FORK_SERVER_VARIABLE], family=socket.AF_UNIX) as listener:
        if os.fork() == 0:
            os.dup2(os.pipe()[0], 0)  # A fork server returns at the end of its input, and this has none.
            forkserver.serve(listener)
    return serve()


def _fork(function: Callable[[], int]) -> int:
    """Call `function` in a child, which gets this process's requests to stop. Return its pid."""
    if (pid := os.fork()) == 0:
        supervisor.run_and_exit(function)
    for signum in (signal.SIGINT, signal.SIGTERM):
        signal.signal(signum, lambda signum, _frame: os.kill(pid, signum))
    return pid

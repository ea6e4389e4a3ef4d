"""What is left of a server whose end was begun by somebody who was killed himself in the middle of it."""

from __future__ import annotations

import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import Runtime
from aurora_lab.emulator.runtime.files import ServerUser
from support.live.servers import ServerFactory

pytestmark = pytest.mark.user


def test_a_server_that_was_half_killed_can_be_found_and_killed(
    embedded_runtime: Runtime, server_folder: Path, template_data_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    root = server_folder / "cluster"
    embedded_runtime.make_folder(root)
    spec = ServerFactory(embedded_runtime, root, template_data_dir).prepare_primary()
    embedded_runtime.start(spec)
    main = processes.find_postmaster(spec.data.resolve())
    assert main is not None
    family = processes.process_tree(main)
    send, killed = psutil.Process.send_signal, []

    def send_one(process: psutil.Process, number: int) -> None:
        if number == signal.SIGKILL:
            if killed:
                raise KeyboardInterrupt
            killed.append(process)
        send(process, number)

    with monkeypatch.context() as patch:
        patch.setattr(psutil.Process, "send_signal", send_one)
        with pytest.raises(KeyboardInterrupt):
            processes.kill_server(main, spec.data.resolve())
    # Frozen orphans would keep their clients waiting, and nobody would know of them.
    (found,) = embedded_runtime.find_orphans(root, ())
    found.kill()
    assert not [process for process in family if processes.is_alive(process)]
    embedded_runtime.remove_tree(root)


@pytest.fixture
def stranger() -> Iterator[int]:
    """The id of a process of the servers' user that has nothing to do with PostgreSQL."""
    user = ServerUser.current()
    with subprocess.Popen(
        user.wrap_command(["sleep", "60"]), **user.popen_options, start_new_session=True
    ) as process:
        yield process.pid
        process.kill()


def test_a_dead_servers_lock_does_not_keep_the_next_one_out(
    embedded_runtime: Runtime, server_folder: Path, template_data_dir: Path, stranger: int
) -> None:
    """Its id may be another process's by now. Or nobody has reaped it, as in a container without an init."""
    root = server_folder / "cluster"
    embedded_runtime.make_folder(root)
    spec = ServerFactory(embedded_runtime, root, template_data_dir).prepare_primary()
    embedded_runtime.start(spec).kill()
    lock = spec.data / "postmaster.pid"
    _, *rest = lock.read_text().splitlines()
    lock.write_text("\n".join([str(stranger), *rest]) + "\n")
    embedded_runtime.start(spec).kill()
    embedded_runtime.remove_tree(root)

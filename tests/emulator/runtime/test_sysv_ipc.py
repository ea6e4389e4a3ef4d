"""Tests with real System V objects that those of exited servers are freed, and no others."""

import ctypes
import json
import os
import signal
import subprocess
import sys
from dataclasses import dataclass

import psutil
import pytest

from aurora_lab.emulator.runtime import processes, sysv_ipc
from aurora_lab.emulator.runtime.base import ToolError
from aurora_lab.emulator.runtime.sysv_ipc import GETVAL, IPC_RMID, IPC_STAT, LIBC, PG_SEMA_MAGIC
from support import SCRIPTS_FOLDER
from support.fixtures.runtime import make_server_factory
from support.waiting import eventually

pytestmark = [pytest.mark.extended, pytest.mark.user]

ALL_OBJECTS = 6


def segment_exists(shmid):
    return LIBC.shmctl(shmid, IPC_STAT, ctypes.create_string_buffer(256)) == 0


@dataclass
class StandIn:
    """A process with a server's objects. PostgreSQL for Linux has no System V semaphores."""

    process: subprocess.Popen
    sets: list[int]
    segments: list[int]

    def crash(self):
        self.process.kill()
        self.process.wait()

    def count_objects(self):
        sets = sum(LIBC.semctl(semid, 0, GETVAL) >= 0 for semid in self.sets)
        return sets + sum(map(segment_exists, self.segments))


@pytest.fixture
def data(tmp_path, monkeypatch):
    monkeypatch.setattr(sysv_ipc, "RECORDS_PARENT", tmp_path)
    (tmp_path / "data").mkdir()
    return tmp_path / "data"


@pytest.fixture
def start(data):
    started = []

    def start_stand_in(size=17, magic=PG_SEMA_MAGIC):
        command = [sys.executable, "-IS", SCRIPTS_FOLDER / "sysv_server.py", data, str(size), str(magic)]
        process = subprocess.Popen(command, stdout=subprocess.PIPE)
        with process.stdout:
            started.append(StandIn(process, *json.loads(process.stdout.readline())))
        assert started[-1].count_objects() == ALL_OBJECTS
        return started[-1]

    yield start_stand_in
    for server in started:
        server.crash()
        for semid in server.sets:
            LIBC.semctl(semid, 0, IPC_RMID)
        for shmid in server.segments:
            LIBC.shmctl(shmid, IPC_RMID, None)


@pytest.mark.parametrize("size", [17, 20])
def test_kill_frees_only_its_servers_objects_among_others_on_the_same_keys(start, data, size):
    running, crashed, ours = start(), start(), start(size)
    crashed.crash()
    processes.kill_server(psutil.Process(ours.process.pid), data)
    assert [each.count_objects() for each in (running, crashed, ours)] == [ALL_OBJECTS, ALL_OBJECTS, 0]


def test_recorded_server_is_freed_after_it_exits_although_its_folder_is_gone(start, data):
    server = start()
    sysv_ipc.record_server(server.process.pid, data)
    data.rmdir()
    sysv_ipc.free_exited_servers()
    assert server.count_objects() == ALL_OBJECTS
    server.crash()
    sysv_ipc.free_exited_servers()
    assert server.count_objects() == 0
    assert list(data.parent.glob("aurora-lab-ipc-*/*")) == []


def test_unrecorded_server_is_freed_by_its_pid_file(start, data):
    server = start()
    server.crash()
    (data / "postmaster.pid").write_text(f"{server.process.pid}\n{data}\n0\n5432\n")
    processes.stop_servers_on(data)
    assert server.count_objects() == 0


def test_semaphores_without_postgresqls_mark_are_kept(start, data):
    other = start(magic=1)
    other.crash()
    sysv_ipc.free_exited_servers(sysv_ipc.record_server(other.process.pid, data))
    assert other.count_objects() == len(other.sets)


def test_records_that_another_user_could_have_written_are_ignored_but_a_kill_still_frees(start, data):
    other, ours = start(), start()
    sysv_ipc.record_server(other.process.pid, data)
    other.crash()
    (folder,) = data.parent.glob("aurora-lab-ipc-*")
    folder.chmod(0o777)
    processes.kill_server(psutil.Process(ours.process.pid), data)
    assert (other.count_objects(), ours.count_objects()) == (ALL_OBJECTS, 0)


@pytest.fixture
def factory(embedded_runtime, server_folder, template_data_dir):
    with make_server_factory(embedded_runtime, server_folder, template_data_dir) as factory:
        yield factory


def read_segment_id(data):
    return int((data / "postmaster.pid").read_text().splitlines()[6].split()[1])


def test_server_that_is_killed_from_outside_is_freed(factory):
    server = factory.runtime.start(factory.prepare_primary())
    segment = read_segment_id(server.spec.data)
    assert segment_exists(segment)
    os.kill(server.pid, signal.SIGKILL)
    eventually(lambda: not segment_exists(segment), "the segment is removed")


def test_killed_single_user_server_is_freed(factory):
    data = factory.prepare_primary().data
    kill_itself = "COPY (SELECT 1) TO PROGRAM 'kill -9 $PPID'\n"
    with pytest.raises(ToolError):
        factory.runtime.run_tool(
            factory.root, "postgres", "--single", "-D", str(data), "postgres", stdin=kill_itself
        )
    assert not segment_exists(read_segment_id(data))

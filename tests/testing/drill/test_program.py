"""Tests how the program under test is started, watched and stopped."""

import io
import os
import socket
import sys
import time

import psutil
import pytest

from aurora_lab.emulator.runtime.processes import is_alive
from aurora_lab.testing.drill import program as program_module
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.name_resolution import ResolutionStrategy
from support.waiting import eventually


@pytest.fixture
def start():
    programs = []

    def start(*command, log=None):
        strategy = ResolutionStrategy("any", ("env", "PREFIX=prefix"), {"STRATEGY": "strategy"})
        programs.append(ProgramUnderTest(command, {**os.environ, "OWN": "own"}, strategy, log))
        programs[-1].start()
        return programs[-1]

    yield start
    for program in programs:
        program.stop()


def wait_for_lines(program, count):
    eventually(lambda: len(program.recent_output()) >= count, "the program has printed")
    return program.recent_output()


def test_output_is_logged_and_confirmations_are_taken_out_of_it(start):
    script = r"""
        echo "$PREFIX $STRATEGY $OWN "
        echo "confirmed orders 1"
        echo "12:00 confirmed app.public.\"Orders\" 'X-X' "
        cat
        printf 'unconfirmed orders 2\377\n' >&2
        exit 3"""
    before = time.time()
    program = start("sh", "-c", script, log=(log := io.StringIO()))
    eventually(lambda: program.exit_code == 3, "the program has exited")
    program.stop()
    assert program.recent_output() == ["prefix strategy own ", "unconfirmed orders 2\ufffd"]
    assert program.recent_output(program.timestamped_output(before)[-1][0]) == []
    assert [(write.table, write.key) for write in program.confirmed_writes] == [
        ("orders", "1"),
        ("Orders", "X-X"),
    ]
    assert all(before <= write.at <= time.time() for write in program.confirmed_writes)
    assert len(log.getvalue().splitlines()) == 4


def test_colors_are_taken_out_of_the_output_but_stay_in_the_log(start):
    code = r"print('confirmed orders \x1b[33m7\x1b[0m', flush=True); 1 / 0"
    program = start("env", "PYTHON_COLORS=1", sys.executable, "-c", code, log=(log := io.StringIO()))
    eventually(lambda: program.exit_code == 1, "the program has exited")
    program.stop()
    assert program.recent_output()[-1] == "ZeroDivisionError: division by zero"
    assert [write.key for write in program.confirmed_writes] == ["7"]
    assert "\x1b[33m7" in log.getvalue()


def test_restart_forgets_the_output_and_only_the_last_lines_are_kept(start, tmp_path):
    program = start("sh", "-c", '[ -e "$0" ] && echo again || { : > "$0"; seq 1002; }', str(tmp_path / "ran"))
    eventually(lambda: program.exit_code == 0, "the program has exited")
    program.stop()
    assert program.recent_output() == [str(number) for number in range(3, 1003)]
    assert (program.exit_code, program.loaded_files, program.start_count) == (None, [], 1)
    program.start()
    assert (wait_for_lines(program, 1), program.start_count) == (["again"], 2)


def test_stop_lets_the_program_clean_up(start):
    program = start("sh", "-c", "trap 'echo bye; exit' TERM; echo ready; while :; do sleep 1 & wait; done")
    wait_for_lines(program, 1)
    program.stop()
    assert "bye" in program.recent_output()


def test_stop_kills_children_that_ignore_sigterm(start, monkeypatch):
    monkeypatch.setattr(program_module, "STOP_TIMEOUT_SECONDS", 0.1)
    program = start("sh", "-c", "trap '' TERM; sleep 600 & echo $!; wait")
    child = psutil.Process(int(wait_for_lines(program, 1)[0]))
    shell = program._process
    program.stop()
    shell.wait()
    eventually(lambda: not is_alive(child), "the child has ended")


def test_files_and_connections_of_child_processes_are_found(start, tmp_path):
    script = (
        "import signal, socket, sys; file = open(sys.argv[1], 'w');"
        "connection = socket.create_connection(('127.0.0.1', int(sys.argv[2]))); signal.pause()"
    )
    file = tmp_path.resolve() / "driver.jar"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        python = [sys.executable, "-I", "-S", "-c", script, str(file), str(port)]
        program = start("sh", "-c", '("$@"; :); :', "-", *python)
        connection, address = listener.accept()
        with connection:
            assert eventually(lambda: program.client_addresses(port), "it is connected") == {address}
            assert program.client_addresses(1) == set()
            assert str(file) in program.loaded_files

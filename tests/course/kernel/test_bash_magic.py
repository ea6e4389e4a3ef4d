"""Interrupts `%%bash` cells in a real kernel, as JupyterLab's stop button does."""

import os
import sys

import psutil
import pytest
from jupyter_client.manager import start_new_kernel

from aurora_lab.course.display.error_advice import INTERRUPTED
from aurora_lab.emulator.runtime.processes import is_alive
from support.waiting import eventually

pytestmark = pytest.mark.slow

SET_UP = """
from aurora_lab.course.kernel import bash_magic, ipython_setup
bash_magic.GRACE_SECONDS = 2
ipython_setup.configure_ipython(get_ipython())
"""
WAITER = """
import os, pathlib, sys, time
try:
    pathlib.Path("pid.new").write_text(str(os.getpid()))
    os.rename("pid.new", "pid")
    time.sleep(600)
except KeyboardInterrupt:
    time.sleep(float(sys.argv[1]))
    pathlib.Path("saved").touch()
    sys.exit(130)
"""
"""Like the AWS CLI, it catches SIGINT. Its argument is the number of seconds that it then takes to exit."""
WAIT = f"'{sys.executable}' -S ../waiter.py"


@pytest.fixture(scope="module")
def kernel(tmp_path_factory):
    home = tmp_path_factory.mktemp("kernel")
    manager, client = start_new_kernel(env={**os.environ, "HOME": str(home)})
    try:
        assert client.execute_interactive(SET_UP, timeout=120)["content"]["status"] == "ok"
        yield manager, client
    finally:
        client.stop_channels()
        manager.shutdown_kernel(now=True)


@pytest.mark.parametrize(
    ("script", "exits_by_itself"),
    [
        (f"{WAIT} 0", True),
        (f"{WAIT} 0.3", True),
        (f"{WAIT} 600", False),
        (f"until {WAIT} 0; do :; done", True),
        (f"({WAIT} 0.3; touch next) | cat", True),
        (f"{WAIT} 0 &\nwait", False),
        (f"{WAIT} 0 &\nexit", False),
    ],
    ids=["quick", "slow", "stuck", "loop", "subshell", "background", "orphan"],
)
def test_interrupt_ends_the_script_and_its_programs(kernel, tmp_path, script, exits_by_itself):
    manager, client = kernel
    (tmp_path.parent / "waiter.py").write_text(WAITER)
    client.execute(f"%%bash\ncd '{tmp_path}'\n{script}\ntouch next\n", stop_on_error=False)
    eventually((tmp_path / "pid").exists, "the script waits")
    waiter = psutil.Process(int((tmp_path / "pid").read_text()))
    manager.interrupt_kernel()
    assert client.get_shell_msg(timeout=60)["content"]["traceback"] == [INTERRUPTED]
    eventually(lambda: not is_alive(waiter), "the program has ended", 5)
    assert psutil.Process(manager.provisioner.pid).children() == []
    assert not (tmp_path / "next").exists()
    assert (tmp_path / "saved").exists() == exits_by_itself


def test_failed_script_is_reported_with_the_line_number_of_its_cell(kernel):
    messages = []
    reply = kernel[1].execute_interactive("%%bash\ntrue\nno-such-program", output_hook=messages.append)
    assert "line 3: no-such-program" in "".join(message["content"].get("text", "") for message in messages)
    assert reply["content"]["ename"] == "CalledProcessError"
    assert "trap" not in reply["content"]["evalue"]

"""Tests how long `KernelRunner` waits for an interrupted cell."""

from contextlib import ExitStack
from pathlib import Path
from queue import Empty
from typing import Any

import pytest

from aurora_lab.course.kernel import kernel_runner
from aurora_lab.course.kernel.kernel_runner import INTERRUPT_TIMEOUT_SECONDS, KernelRunner
from support.fakes.clock import FakeClock


class UninterruptibleKernel:
    """Prints a line each second, and never ends."""

    def __init__(self, clock: FakeClock) -> None:
        self.clock = clock
        self.interrupted = False

    def execute(self, _source: str, **_options: bool) -> str:
        return "request"

    def is_alive(self) -> bool:
        return True

    def interrupt_kernel(self) -> None:
        self.interrupted = True

    def get_iopub_msg(self, timeout: float) -> dict[str, Any]:
        if not self.interrupted:
            raise KeyboardInterrupt
        self.clock.sleep(timeout)
        if self.clock.now % 2:
            raise Empty
        return {
            "parent_header": {"msg_id": "request"},
            "msg_type": "stream",
            "content": {"text": "still here\n"},
        }


@pytest.mark.parametrize("load_factor", [1.0, 3.0])
def test_cell_ignoring_interrupt_is_abandoned_after_load_scaled_timeout(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, load_factor: float
) -> None:
    clock, output = FakeClock(monkeypatch), list[str]()
    clock.load_factor = load_factor
    runner = KernelRunner(tmp_path, {}, "05", output.append)
    runner._kernel = runner._client = UninterruptibleKernel(clock)
    assert not runner.was_interrupted
    assert not runner.run("while True: print('still here')")
    assert runner.was_interrupted
    assert clock.now == INTERRUPT_TIMEOUT_SECONDS * load_factor
    assert output[-1] == "\nInterrupted.\n"


class ScriptedKernel:
    """A kernel and its client. A cell's output is the messages that `outputs` has for its source."""

    def __init__(self, outputs: dict[str, list[tuple[str, dict[str, Any]]]]) -> None:
        self.outputs, self.sources, self.messages, self.alive = outputs, list[str](), list[Any](), True

    def execute(self, source: str, *, allow_stdin: bool, stop_on_error: bool) -> str:
        assert (allow_stdin, stop_on_error) == (False, False)
        self.sources.append(source)
        self.alive = source != "exit()"
        other = {"parent_header": {"msg_id": "other"}, "msg_type": "stream", "content": {"text": "not ours"}}
        statuses = [("status", {"execution_state": state}) for state in ("busy", "idle")]
        messages = [statuses[0], *self.outputs.get(source, []), statuses[1]] if self.alive else []
        self.messages = [other] + [
            {"parent_header": {"msg_id": source}, "msg_type": kind, "content": content}
            for kind, content in messages
        ]
        return source

    def get_iopub_msg(self, timeout: float) -> Any:
        assert timeout > 0
        if not self.messages:
            raise Empty
        return self.messages.pop(0)

    def is_alive(self) -> bool:
        return self.alive

    def shutdown_kernel(self, *, now: bool) -> None:
        self.alive = not now


@pytest.fixture
def kernels(monkeypatch: pytest.MonkeyPatch) -> list[tuple[ScriptedKernel, dict[str, Any]]]:
    """The kernels that were started, with their options."""
    started = []
    outputs = {
        "show()": [
            ("stream", {"text": "printed\n"}),
            ("display_data", {"data": {"image/png": "no text"}}),
            ("display_data", {"data": {"text/plain": "displayed"}}),
            ("execute_result", {"data": {"text/plain": "returned"}}),
        ],
        "fail()": [("error", {"traceback": ["1", "2\n3", "4", "\x1b[0;31mError\x1b[0m: 5"]})],
    }

    def start_kernel(stack, **options: Any) -> tuple[ScriptedKernel, ScriptedKernel]:
        started.append((kernel := ScriptedKernel(outputs), options))
        stack.callback(kernel.shutdown_kernel, now=True)
        return kernel, kernel

    monkeypatch.setattr(kernel_runner, "start_kernel", start_kernel)
    return started


@pytest.mark.usefixtures("kernels")
@pytest.mark.parametrize(
    ("source", "succeeds", "text"),
    [("show()", True, "printed\ndisplayed\nreturned\n"), ("fail()", False, "2\n3\n4\nError: 5\n")],
)
def test_output_is_printed_as_plain_text(tmp_path: Path, source: str, succeeds: bool, text: str) -> None:
    output = list[str]()
    assert KernelRunner(tmp_path, {}, "05", output.append).run(source) is succeeds
    assert "".join(output) == text


def test_kernel_is_kept_until_it_exits_and_then_replaced(kernels, tmp_path: Path) -> None:
    output = list[str]()
    runner = KernelRunner(tmp_path / "work", {"AURORA_LAB_HOME": str(tmp_path)}, "05", output.append)
    assert [runner.run(source) for source in ("one()", "exit()", "two()")] == [True, False, True]
    runner.close()
    (first, options), (second, _) = kernels
    assert (first.sources[1:], second.sources[1:], second.alive) == (["one()", "exit()"], ["two()"], False)
    assert "lab.track_evidence('05')" in second.sources[0]
    assert output == ["The kernel has exited. The next cell starts a new one.\n"]
    assert (options["cwd"], options["env"]["AURORA_LAB_MAP"]) == (str(tmp_path / "work"), "still")
    assert Path(options["env"]["IPYTHONDIR"]) == tmp_path / "course" / "ipython"


@pytest.mark.extended
def test_real_kernel_listens_on_unix_sockets_that_are_removed_with_it(tmp_path: Path) -> None:
    output = list[str]()
    with ExitStack() as stack:
        manager, client = kernel_runner.start_kernel(stack, cwd=str(tmp_path))
        client.execute_interactive(
            "print(6 * 7)", output_hook=lambda message: output.append(str(message["content"]))
        )
        sockets = Path(manager.ip).parent
        assert any(path.is_socket() for path in sockets.iterdir())
    assert "42" in "".join(output)
    assert not sockets.exists()

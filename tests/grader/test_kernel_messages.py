"""Tests how the grading kernel's client handles replies and outputs, on channels that the test fills."""

from queue import Empty

import pytest

from aurora_lab.grader import kernel as kernel_module
from aurora_lab.grader.kernel import GradingKernel, KernelDiedError, OutputLimitError, sanitize_line
from support.fakes.clock import FakeClock
from support.fakes.script import patch_imports


def message(request: str, kind: str = "execute_reply", **content: object) -> dict:
    return {"parent_header": {"msg_id": request}, "msg_type": kind, "content": content}


class Channels:
    """A kernel's client and its process. The first `lost_greetings` get a reply, but their status is lost."""

    def __init__(self, clock: FakeClock) -> None:
        self.clock = clock
        self.shell: list[dict] = []
        self.iopub: list[dict] = []
        self.lost_greetings = 0
        self.replies = True
        self.closed: list[str] = []

    def load_connection_info(self, _connection) -> None:
        """There is nothing to connect to."""

    def start_channels(self, **_unused) -> None:
        """They are lists."""

    def kernel_info(self) -> str:
        self.lost_greetings -= 1
        self.shell += [message("info")] * self.replies
        self.iopub += [message("info", "status", execution_state="idle")] * (self.lost_greetings < 0)
        return "info"

    def execute(self, code: str, **_options) -> str:
        return code

    def get_shell_msg(self, timeout: float) -> dict:
        return self._receive(self.shell, timeout)

    def get_iopub_msg(self, timeout: float) -> dict:
        return self._receive(self.iopub, timeout)

    def _receive(self, channel: list[dict], timeout: float) -> dict:
        if not channel:
            self.clock.now += timeout
            raise Empty
        return channel.pop(0)

    def is_alive(self) -> bool:
        return True

    def cpu_seconds(self) -> float:
        return 0.0

    def stop_channels(self) -> None:
        self.closed.append("channels")

    def terminate(self) -> None:
        self.closed.append("process")


@pytest.fixture
def channels(monkeypatch) -> Channels:
    channels = Channels(FakeClock(monkeypatch, kernel_module))
    patch_imports(monkeypatch, kernel_module, BlockingKernelClient=lambda: channels)
    return channels


def run(kernel: GradingKernel, channels: Channels, *outputs: dict, **reply: object) -> None:
    request = kernel.execute_cell_input("cell")
    channels.iopub += outputs
    channels.shell += [message("an earlier cell", status="error"), message(request, **reply)]
    kernel.await_reply(request)


def test_kernel_is_greeted_until_its_output_channel_works(channels):
    channels.lost_greetings = 2
    GradingKernel(channels, {})
    assert (channels.lost_greetings, channels.closed) == (-1, [])


@pytest.mark.parametrize("state", [{"replies": False}, {"lost_greetings": 1000}])
def test_kernel_that_never_gets_ready_is_stopped_after_a_minute(channels, state):
    vars(channels).update(state)
    with pytest.raises(KernelDiedError, match="didn't respond within 60 seconds"):
        GradingKernel(channels, {})
    assert (channels.clock.now, channels.closed) == (pytest.approx(60, abs=3), ["channels", "process"])


@pytest.mark.parametrize(
    ("reply", "error"),
    [
        ({"status": "ok"}, ""),
        ({"status": "error", "ename": "OSError", "evalue": "two\nlines"}, "OSError: two lines"),
        ({"status": "aborted"}, "aborted"),
        ({}, "The kernel didn't reply"),
    ],
)
def test_error_comes_from_the_cells_own_reply(channels, reply, error):
    kernel = GradingKernel(channels, {})
    run(kernel, channels, **reply)
    assert kernel.last_error() == error


def test_long_texts_are_cut_and_unread_outputs_do_not_reach_the_next_cell(channels):
    kernel = GradingKernel(channels, {})
    run(kernel, channels, message("cell", "stream", text="unread"))
    run(
        kernel,
        channels,
        message("cell", "display_data", text="a" * 10_001, data={"text/plain": "b" * 10_001}, count=1),
    )
    assert kernel.get_message("iopub", 1)["content"] == {
        "text": "a" * 10_000,
        "data": {"text/plain": "b" * 10_000},
        "count": 1,
    }


def test_each_cell_may_print_ten_megabytes_including_the_messages_overhead(channels):
    kernel = GradingKernel(channels, {})
    text = "x" * (100_000 - 300)
    for _ in range(2):
        run(kernel, channels, *(message("cell", "stream", text=text) for _ in range(100)))
    with pytest.raises(OutputLimitError, match="more than 10 MB"):
        run(kernel, channels, *(message("cell", "stream", text=text + end) for end in [""] * 99 + ["x"]))


@pytest.mark.parametrize(
    ("text", "line"), [("abcde", "abcde"), ("abcdef", "abcd…"), ("a\0b\x1b[1;31mc", "a bc")]
)
def test_line_is_cut_only_beyond_its_limit(text, line):
    assert sanitize_line(text, 5) == line

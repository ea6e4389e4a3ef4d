"""Tests how samples are taken, and that the programs that they need are stopped."""

import signal
import subprocess

import pytest

from aurora_lab.harness.bench.measuring import background_process, median_of, time_call

pytestmark = pytest.mark.extended


def test_median_leaves_out_an_outlier(clock):
    durations = iter([1, 90, 2, 5, 5, 7, 8, 9])
    assert median_of(lambda: time_call(clock.sleep, next(durations))) == 2
    assert median_of(durations.__next__, 5) == 7


def test_background_process_is_silent_by_default(capfd):
    with background_process(["sh", "-c", "echo out; echo error >&2"]) as process:
        assert process.wait() == 0
    assert capfd.readouterr() == ("", "")


def test_background_process_is_terminated_if_the_block_fails():
    with pytest.raises(KeyError), background_process(["sleep", "600"], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        raise KeyError
    assert process.returncode == -signal.SIGTERM

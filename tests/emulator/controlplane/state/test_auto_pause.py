"""Tests of connection requests to paused serverless instances."""

import pytest

from aurora_lab.emulator.controlplane.state.auto_pause import PausedInstances

pytestmark = pytest.mark.extended


def test_connections_to_paused_instance_wait_and_wake_cluster_once() -> None:
    woken: list[str] = []
    paused = PausedInstances(woken.append)
    assert paused.request_connection("one")
    first_attempt = paused.last_connection_attempt("one")
    assert first_attempt > 0
    paused.set_paused({"one": "cluster-A"})
    assert not paused.request_connection("one")
    assert not paused.request_connection("one")
    assert paused.request_connection("two")
    assert woken == ["cluster-A"]
    assert paused.is_resume_requested("one")
    assert paused.last_connection_attempt("one") >= first_attempt
    paused.set_paused({})
    assert paused.request_connection("one")
    assert not paused.is_resume_requested("one")

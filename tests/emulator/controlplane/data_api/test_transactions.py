"""Several Data API transactions at once, each used several times, on a fake clock."""

import time
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api import transactions
from aurora_lab.emulator.controlplane.state.clock import LabClock
from support.fakes.script import patch_imports

ARNS = ("cluster", "secret")
SCALE = 0.1
"""Slow, so that the real time that passes while transactions begin doesn't matter."""
IDLE_LIMIT = 180
AGE_LIMIT = 24 * 3600
STEPS = st.tuples(
    st.sampled_from([0, 70, 170]), st.sampled_from(["use", "use", "commit", "rollback"]), st.integers(0, 1)
)
"""The lab seconds that pass, what is done then, and to which transaction."""


@given(st.lists(STEPS, max_size=8))
@example([(170, "use", 0)] * (AGE_LIMIT // 170 + 1))
def test_transaction_lasts_until_it_is_ended_or_idle_for_three_minutes_or_a_day_old(steps):
    component = transactions.DataApiTransactions(SimpleNamespace(clock=LabClock(SCALE)))
    sessions = [Mock(closed=False), Mock(closed=False)]
    ids = [component.register(session, ARNS) for session in sessions]
    start = time.monotonic()
    now = 0
    last_used = {0: 0, 1: 0}

    def perform(action, index):
        if action == "use":
            with component.acquire_session(ids[index], ARNS) as session:
                assert session is sessions[index]
            last_used[index] = now
        else:
            component.end_transaction(ids[index], ARNS, commit=action == "commit")
            sessions[index].end_transaction.assert_called_once_with(commit=action == "commit")
            del last_used[index]

    with pytest.MonkeyPatch.context() as patch:
        patch_imports(patch, transactions, time, monotonic=lambda: start + now / SCALE)
        for seconds, action, index in steps:
            now += seconds
            component.reconcile()
            last_used = {key: at for key, at in last_used.items() if now <= min(at + IDLE_LIMIT, AGE_LIMIT)}
            if index in last_used:
                perform(action, index)
            else:
                with pytest.raises(AwsError) as caught:
                    perform(action, index)
                assert caught.value.code == "TransactionNotFoundException"
            assert {key for key, session in enumerate(sessions) if not session.close.called} == set(last_used)

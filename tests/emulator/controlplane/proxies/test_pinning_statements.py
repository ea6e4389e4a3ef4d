"""Tests which statements pin a proxy session to its backend connection."""

import pytest

from aurora_lab.emulator.controlplane.proxies.pinning import find_pin_reason


@pytest.mark.parametrize(
    ("sql", "is_pinned"),
    [
        ("select 1", False),
        ("set work_mem = '8MB'", True),
        ("begin; set local work_mem = '8MB'; select 'set x'; commit", False),
        ("SELECT 1; SET search_path TO shop", True),
        ("set transaction isolation level serializable", False),
        ("update t set n = 1", False),
        ("select set_config('a.b', 'c', false)", True),
        ("prepare p as select 1", True),
        ("prepare transaction 'x'", False),
        ("create temp table t (n int)", True),
        ("create table temp (n int)", False),
        ("declare c cursor for select 1", True),
        ("listen news", True),
        ("select nextval('s')", True),
        ('select "nextval" from t', False),
        ("select pg_advisory_lock(1)", True),
        ("select pg_advisory_xact_lock(1)", False),
        (f"select '{'x' * 17_000}'", True),
        ("", False),
    ],
)
def test_only_statements_with_session_state_or_excessive_length_pin(sql: str, is_pinned: bool) -> None:
    assert bool(find_pin_reason(sql)) == is_pinned

"""`LocalLease` undoes its faults. The faults themselves are tested on real servers, in `fixtures/test_aurora.py`."""

from contextlib import ExitStack
from unittest.mock import Mock, call

import pytest

from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import POSTGRESQL, Login
from aurora_lab.testing.leasing.local import LocalLease
from support.fakes.script import patch_everywhere


@pytest.fixture
def cluster() -> Mock:
    return Mock(engine=POSTGRESQL, login=Login("app", "secret"), endpoint="writer", reader_endpoint="reader")


@pytest.fixture
def lease(cluster: Mock) -> LocalLease:
    return LocalLease(cluster, {"writer": ("127.0.0.1", 5432)}, ExitStack())


def test_lag_is_undone_after_an_exception(lease: LocalLease, monkeypatch: pytest.MonkeyPatch) -> None:
    lags: list[int] = []
    patch_everywhere(monkeypatch, client, region_status=lambda _home: {"replica_lag_ms": 20})
    patch_everywhere(
        monkeypatch, client, call_lab_api=lambda _home, _path, body: lags.append(body["milliseconds"])
    )
    with pytest.raises(KeyError), lease.lag(500):
        raise KeyError
    assert lags == [500, 20]


def test_stale_dns_is_undone_after_an_exception(lease: LocalLease, cluster: Mock) -> None:
    with pytest.raises(KeyError), lease.keep_old_names():
        raise KeyError
    assert cluster.inject_fault.call_args_list == [
        call("dns", cluster.name, "keep"),
        call("dns", cluster.name, "undo"),
    ]

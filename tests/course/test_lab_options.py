"""Tests that the optional parameters of `lab` reach the code that acts on them."""

from datetime import UTC, datetime
from unittest.mock import Mock

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course import lab as lab_module
from aurora_lab.course.lab import Lab
from aurora_lab.course.views import cluster_bill
from aurora_lab.emulator.client import client
from support.fakes.script import patch_everywhere, patch_imports


@pytest.fixture
def lab(tmp_path):
    return Lab(Home(tmp_path), dict, Mock())


def test_bill_starts_at_the_given_time(lab, monkeypatch):
    compute = Mock()
    patch_everywhere(monkeypatch, cluster_bill, compute_cluster_bill=compute)
    start = datetime(2026, 1, 2, tzinfo=UTC)
    lab.bill("shop", since=start)
    assert compute.call_args.kwargs["since"] == start


@pytest.mark.parametrize(("is_shown", "vdl"), [(True, 7), (False, None)])
def test_map_shows_log_positions_only_if_asked(lab, monkeypatch, is_shown, vdl):
    state = {"clusters": [{"volume": {"vdl": 7, "nodes": []}}]}
    patch_everywhere(monkeypatch, client, fetch_live_state=lambda *_: state)
    monkeypatch.setattr(lab._maps, "create_map", lambda _cluster: lab._fetch_map_state())
    assert lab.map(log_positions=is_shown)["clusters"][0]["volume"]["vdl"] == vdl


def test_real_account_gets_the_region_the_budget_and_the_hours(lab, monkeypatch):
    account_class = Mock()
    patch_imports(monkeypatch, lab_module, open_aws_session=lambda profile, region: (profile, region))
    patch_imports(monkeypatch, lab_module, RealAws=account_class)
    lab.use_real_aws("mine", region="eu-west-1", budget=1.5, hours=4)
    account_class.assert_called_once_with(("mine", "eu-west-1"), hours=4, budget=1.5)
    assert lab.aws is account_class.return_value

"""Tests that a verdict reports only the problems of the databases that its check has read."""

from types import SimpleNamespace

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.display.outage_advice import outage_rows
from aurora_lab.course.exercises import Exercise, Mistake
from aurora_lab.emulator.client import client
from support.fakes.script import patch_everywhere

STATUS = {
    "clusters": [
        {"id": "shop", "problem": "", "instances": [{"id": "shop-1", "problem": "Open A."}]},
        {"id": "other", "instances": [], "proxy_problems": ["Proxy p: Open B."]},
    ],
    "databases": [{"id": "old", "problem": "Open C."}],
}
REGION = SimpleNamespace(
    status=lambda: STATUS,
    security_group_problems=lambda: ["Open A.", "Open B.", "Open C."],
    cluster=lambda _name: None,
)


@pytest.mark.parametrize(
    ("database", "diagnosis"),
    [("shop", "Open A."), ("shop-1", "Open A."), ("other", "Open B."), ("old", "Open C."), ("new", "")],
)
def test_other_databases_problems_are_left_out(database, diagnosis):
    def check(region, _evidence):
        region.cluster(database)
        raise Mistake("wrong", "seen", "expected", "Why.")

    verdict = run_check(Exercise("99.1", "", 1, check, [], {}), REGION, {})
    assert (verdict.explanation, verdict.diagnosis) == (f"Why. {diagnosis}".strip(), diagnosis)
    assert "diagnosis" not in verdict.as_dict()


def test_other_clusters_storage_nodes_are_left_out(monkeypatch, tmp_path):
    faults = [
        {"kind": "az", "name": "us-west-2a"},
        {"kind": "storage-node", "name": "b1", "cluster": "other"},
    ]
    patch_everywhere(monkeypatch, client, call_lab_api=lambda *_, **__: {"zones": [], "faults": faults})
    assert [len(outage_rows(Home(tmp_path), read)) for read in (["shop"], ["other"], None)] == [1, 2, 2]

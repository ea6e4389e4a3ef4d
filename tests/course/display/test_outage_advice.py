"""Tests the advice on outages, for each kind of fault that the region lists."""

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.display.outage_advice import (
    describe_lost_read_quorum,
    format_undo_command,
    outage_rows,
)
from aurora_lab.emulator.client import client
from support.fakes.script import patch_everywhere


def node(name: str, cluster: str = "shop") -> dict[str, str]:
    return {"kind": "storage-node", "name": name, "cluster": cluster}


@pytest.fixture
def faults(monkeypatch: pytest.MonkeyPatch) -> list[dict[str, str]]:
    listed: list[dict[str, str]] = []
    responses = {"outages": {"faults": listed, "zones": []}}
    patch_everywhere(monkeypatch, client, call_lab_api=lambda _home, route, **_: responses[route])
    return listed


@pytest.mark.parametrize(
    ("fault", "command"),
    [
        ({"kind": "az", "name": "us-west-2c"}, '`lab.fault("az", "us-west-2c", "undo")`'),
        (node("a1"), '`lab.fault("storage-node", "a1", "undo", "shop")`'),
        (
            node("a1") | {"region": "eu-west-1"},
            "`aurora-lab fault storage-node a1 --cluster shop --region eu-west-1 --undo` in a terminal",
        ),
    ],
)
def test_command_that_ends_a_fault(fault: dict[str, str], command: str) -> None:
    assert format_undo_command(fault) == command


def test_rows_leave_out_other_clusters_and_excuse_intended_faults(faults, tmp_path) -> None:
    faults += [{"kind": kind, "name": "eu-west-1"} for kind in ("region", "network")]
    faults += [node("a1"), node("b1", "other")]
    intended = [("network", "eu-west-1"), ("storage-node", "a1")]
    assert outage_rows(Home(tmp_path), ["shop"], intended) == [
        (
            "Outage",
            "The Region eu-west-1 is down. Unless this step needs the outage, end it with "
            '`lab.fault("region", "eu-west-1", "undo")`.',
        ),
        ("Outage", "The Region eu-west-1 is cut off from the others. That is part of this experiment."),
        ("Outage", "The storage node a1 of `shop` is down. That is part of this experiment."),
    ]


@pytest.mark.parametrize(("lesson", "count"), [("02", 2), ("05", 1), ("", 2)])
def test_rows_leave_out_an_outage_that_affects_only_another_lesson(faults, tmp_path, lesson, count) -> None:
    faults += [{"kind": "az", "name": "us-west-2a", "lessons": ["02"]}, {"kind": "az", "name": "us-west-2b"}]
    assert len(outage_rows(Home(tmp_path), lesson=lesson)) == count


def test_waiting_is_pointless_once_four_nodes_of_the_cluster_are_down(faults, tmp_path) -> None:
    faults += [node("c2", "other"), node("a1"), node("a2"), node("b1")]
    assert describe_lost_read_quorum(Home(tmp_path), "shop") == ""
    faults.append(node("b2"))
    advice = describe_lost_read_quorum(Home(tmp_path), "shop")
    assert "4 storage nodes of shop are down" in advice
    assert advice.endswith('`lab.fault("storage-node", "a1", "undo", "shop")`.')

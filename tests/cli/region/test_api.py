"""Tests how `aurora-lab api` finds an action and lays out what is supported."""

import pytest

from aurora_lab.cli.region import api
from aurora_lab.emulator.controlplane.api_coverage import ParameterSupport
from support import marks
from support.fakes.script import patch_imports

pytestmark = marks.isolated_cli

ACTIONS = {
    "rds": {"CreateDBCluster": True, "StopIt": False, "ModifyDBParameterGroup": True, "CopyIt": False},
    "dsql": {"GetCluster": True, "TagIt": False},
}
SUPPORT = {
    ("rds", "CreateDBCluster"): [
        ParameterSupport(
            "Aurora",
            frozenset("BA"),
            frozenset("C"),
            {"E": "No.", "F": "Never.", "D": "No."},
            {"A": "Not yet."},
        ),
        ParameterSupport("RDS", frozenset("A")),
    ],
    ("rds", "ModifyDBParameterGroup"): [ParameterSupport("", frozenset())],
}


@pytest.fixture(autouse=True)
def _small_api(monkeypatch):
    patch_imports(monkeypatch, api, PROVIDERS=ACTIONS, action_support=ACTIONS.get)
    patch_imports(monkeypatch, api, parameter_support=lambda *action: SUPPORT[action])


def test_unsupported_actions_are_counted_and_sorted_for_each_service(run_cli):
    assert run_cli("api").stdout.split("\n\n")[:-1] == [
        "aws rds: 2 of 4 actions are supported. Not supported:\n    CopyIt, StopIt",
        "aws dsql: 1 of 2 actions are supported. Not supported:\n    TagIt",
    ]


@pytest.mark.parametrize(
    "name", ["CreateDBCluster", "create-db-cluster", "Create_Db_CLUSTER", "createdbcluster"]
)
def test_members_are_grouped_by_product_handling_and_reason(run_cli, name):
    assert run_cli("api", name).stdout.split("\n\n") == [
        "CreateDBCluster, for Aurora",
        "  implemented:\n    A, B",
        "  only stored and returned:\n    C",
        "  refused:\n    D, E: No.\n    F: Never.",
        "  refused for Aurora MySQL:\n    A: Not yet.",
        "CreateDBCluster, for RDS",
        "  implemented:\n    A",
        "",
    ]


def test_parameter_group_lists_stored_parameters_without_breaking_a_name(run_cli, monkeypatch):
    patch_imports(monkeypatch, api, STORED_ONLY_PARAMETERS={"bb-bbbb", "a" * 90})
    assert run_cli("api", "ModifyDBParameterGroup").stdout.splitlines() == [
        *("ModifyDBParameterGroup", ""),
        "  parameters that, with some or all values, have no effect here:",
        *(f"    {'a' * 90},", "      bb-bbbb", ""),
    ]


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("tag-it", "TagIt is not offered"),
        ("get-clusters", "has an action get-clusters. Did you mean GetCluster?"),
        ("zzz", "has an action zzz. `aurora-lab api` lists"),
    ],
)
def test_other_action_gets_a_hint(run_cli, name, message):
    assert message in run_cli("api", name).stderr

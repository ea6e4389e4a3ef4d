"""Tests that no parameter that a `RequestRules` table labels `applied` or `recorded` is ignored.

Each one needs a case in `support/fakes/labeled_parameters/`.
"""

import sys
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api_coverage import _find_request_rules
from aurora_lab.emulator.controlplane.clusters import upgrade_steps
from aurora_lab.emulator.controlplane.state.kms_keys import KMS_KEY
from aurora_lab.emulator.dataplane.types import RestoreSource
from support.fakes.labeled_parameters.read_backs import (
    READ_BACKS,
    create_cluster,
)
from support.fakes.labeled_parameters.resources import (
    ARN,
    KEY,
    NEW_CLUSTER,
    NEXT_MAJOR,
    OLD_MINOR,
    THREE_SUBNETS,
)
from support.fakes.labeled_parameters.scenarios import (
    SCENARIOS,
    instance_groups,
    prepare_for_deployments,
    provision_without_replication,
)
from support.fakes.parameter_cases import (
    TABLES,
    NoEffect,
    ReadBack,
    Scenario,
    labeled_params,
)
from support.fakes.planes import FakePlane
from support.fakes.read_back import (
    ReadBackRegion,
)

pytestmark = pytest.mark.extended


@pytest.fixture
def lab(read_back_region: ReadBackRegion, monkeypatch: pytest.MonkeyPatch) -> ReadBackRegion:
    """The region with a KMS key, the subnet group `wide`, and fakes for the steps that need real servers."""
    region, restore_volume = read_back_region.region, FakePlane.restore_volume
    key = {"Arn": KEY, "Aliases": [], "KeyState": "Enabled", "KeySpec": "SYMMETRIC_DEFAULT"}
    region.store.put(KMS_KEY, "own", key)
    region.rds(
        "CreateDBSubnetGroup", DBSubnetGroupName="wide", DBSubnetGroupDescription="-", SubnetIds=THREE_SUBNETS
    )

    def record_restore(plane: Any, source: RestoreSource, *args: Any) -> None:
        plane.restore_source = source
        restore_volume(plane, source, *args)

    def change_version(controller: Any, cluster: Any, record: Any, _writer: Any) -> bool:
        upgrade_steps._record_new_version(controller, cluster, record)
        return True

    for version in (OLD_MINOR, NEXT_MAJOR):
        region.engines.get_or_install(version).template = region.engines.default.template
    layout = SimpleNamespace(upgraded=region.home.data / "upgraded")
    monkeypatch.setattr(FakePlane, "layout", layout, raising=False)
    monkeypatch.setattr(FakePlane, "restore_source", None, raising=False)
    monkeypatch.setattr(FakePlane, "restore_volume", record_restore)
    monkeypatch.setattr(upgrade_steps, "_change_version", change_version)
    monkeypatch.setattr("aurora_lab.emulator.controlplane.region.reconcile_replica_cluster", lambda *_: False)
    return read_back_region


CASES: list[ReadBack | Scenario] = [*READ_BACKS, *SCENARIOS]


def find_uncovered(table: str) -> list[str]:
    covered = {name for case in CASES for name in case.covered.get(table, ())}
    return sorted(labeled_params(TABLES[table]) - covered)


def test_every_table_is_found() -> None:
    modules = [module for name, module in sys.modules.copy().items() if name.startswith("aurora_lab.")]
    defined = {rules for module in modules for rules in _find_request_rules(vars(module))}
    missing = sorted(rules.operation for rules in defined - set(TABLES.values()))
    assert not missing, f"Give the module with the rules of {missing} a PRODUCT."


def test_every_labeled_parameter_has_a_case() -> None:
    uncovered = [f"{table}: {', '.join(names)}" for table in TABLES if (names := find_uncovered(table))]
    assert not uncovered, (
        f"These parameters are labeled `applied` or `recorded`, but no case sends them: {'; '.join(uncovered)}. "
        "Add a value other than the default to the operation's entry in READ_BACKS. If no Describe call shows the "
        "parameter, assert its effect in a function with @covers. If it has no effect, label it `refused`."
    )


@pytest.mark.parametrize(
    "case", CASES, ids=lambda case: case.table if isinstance(case, ReadBack) else case.function.__name__
)
def test_parameters_are_read_back_or_take_effect(lab: ReadBackRegion, case: ReadBack | Scenario) -> None:
    case.run(lab)


def test_refused_parameter_that_is_mislabeled_as_recorded_is_detected(
    lab: ReadBackRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    rules = TABLES["Aurora: CreateDBCluster"]
    monkeypatch.delitem(rules.refused, "CharacterSetName")
    monkeypatch.setattr(rules, "recorded", rules.recorded | {"CharacterSetName"})
    with pytest.raises(AssertionError, match="no case sends them: Aurora: CreateDBCluster: CharacterSetName"):
        test_every_labeled_parameter_has_a_case()
    with pytest.raises(AssertionError, match="AWS returns CharacterSetName"):
        create_cluster({"CharacterSetName": NoEffect("LATIN1", "")}, NEW_CLUSTER).run(lab)
    with pytest.raises(
        AssertionError, match="ignores them: CharacterSetName: expected 'LATIN1', but got None"
    ):
        create_cluster({"CharacterSetName": "LATIN1"}, NEW_CLUSTER).run(lab)


def test_green_readers_keep_their_parameter_group_in_a_minor_upgrade(lab: ReadBackRegion) -> None:
    lab.region.create_cluster("blue", **prepare_for_deployments(lab))
    lab.region.add_instance("blue", "reader", DBParameterGroupName="own")
    lab.region.wait_for_status("blue")
    source = {"BlueGreenDeploymentName": "blue", "Source": f"{ARN}:cluster:blue"}
    lab.rds("CreateBlueGreenDeployment", **source, TargetEngineVersion="17.10")
    green = lab.region.describe_cluster(provision_without_replication(lab, "blue")["Target"])
    assert instance_groups(lab, green) == ["default.aurora-postgresql17", "own"]

"""Tests how components and their actions are added to a region."""

from pathlib import Path
from threading import Thread
from typing import Any

from aurora_lab.emulator.controlplane.components import COMPONENTS
from aurora_lab.emulator.controlplane.rds_api.provider import ACTION_CLASSES, RdsProvider, build_rds_provider
from aurora_lab.emulator.controlplane.state.component import Actions
from support.api.operations import ValidatingClient
from support.fakes.region import start_fake_region


class IntegrationActions(Actions):
    """The actions of a component that doesn't exist in the emulator."""

    def create_integration(self, *, IntegrationName: str, SourceArn: str, TargetArn: str) -> dict[str, Any]:
        return {
            "IntegrationName": IntegrationName,
            "SourceArn": SourceArn,
            "TargetArn": TargetArn,
            "Description": self.region.name,
        }


def test_added_component_serves_its_actions_alongside_existing_ones(tmp_path: Path) -> None:
    assert not hasattr(RdsProvider, "create_integration")
    with start_fake_region(tmp_path) as region:
        rds = ValidatingClient(build_rds_provider((*ACTION_CLASSES, IntegrationActions))(region))
        arns = {"SourceArn": "arn:aws:rds:x:1:cluster:shop", "TargetArn": "arn:aws:redshift:x:1:namespace:n"}
        assert rds("CreateIntegration", IntegrationName="next", **arns)["Description"] == region.name
        assert rds("DescribeDBClusters")["DBClusters"] == []


def test_thread_components_do_not_shadow_thread_attributes() -> None:
    inherited = {name for name in vars(Thread) if not name.startswith("__")} - {"run"}
    for component in COMPONENTS:
        defined = {
            name
            for base in component.__mro__
            if base.__module__.startswith("aurora_lab")
            for name in vars(base)
        }
        assert not issubclass(component, Thread) or defined & inherited == set()

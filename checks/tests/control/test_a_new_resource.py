"""A new kind of resource is a folder and one line in `controlplane/components.py`: its operations answer with the
others.
"""

from __future__ import annotations

from pathlib import Path
from pkgutil import resolve_name
from threading import Thread
from typing import Any

from aurora_lab.emulator.controlplane.components import COMPONENTS
from aurora_lab.emulator.controlplane.rds.provider import RdsProvider, build_rds_provider
from aurora_lab.emulator.controlplane.state.component import Actions, Component
from support.api.operations import ValidatingClient
from support.fakes.region import start_fake_region


class IntegrationActions(Actions):
    """What `region/integrations/actions.py` might begin with."""

    def create_integration(self, *, IntegrationName: str, SourceArn: str, TargetArn: str) -> dict[str, Any]:
        return {
            "IntegrationName": IntegrationName,
            "SourceArn": SourceArn,
            "TargetArn": TargetArn,
            "Description": self.region.name,
        }


class Integrations(Component):
    action_classes = (f"{__name__}:IntegrationActions",)


def test_a_part_brings_its_operations(tmp_path: Path) -> None:
    assert not hasattr(RdsProvider, "create_integration")
    with start_fake_region(tmp_path) as region:
        rds = ValidatingClient(build_rds_provider((*COMPONENTS, Integrations))(region))
        arns = {"SourceArn": "arn:aws:rds:x:1:cluster:shop", "TargetArn": "arn:aws:redshift:x:1:namespace:n"}
        assert rds("CreateIntegration", IntegrationName="next", **arns)["Description"] == region.name
        assert rds("DescribeDBClusters")["DBClusters"] == []


def test_each_operation_that_a_part_names_is_there() -> None:
    # Named by strings, which no type checker reads.
    named = [name for part in COMPONENTS for name in part.action_classes]
    assert len(named) == len(set(named)) > 0
    assert all(issubclass(resolve_name(name), Actions) for name in named)


def test_no_part_hides_what_a_thread_needs() -> None:
    inherited = {name for name in vars(Thread) if not name.startswith("__")} - {"run"}
    for part in COMPONENTS:
        own = {
            name for each in part.__mro__ if each.__module__.startswith("aurora_lab") for name in vars(each)
        }
        assert not issubclass(part, Thread) or own & inherited == set()

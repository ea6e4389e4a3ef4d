"""Tests how the RDS provider is assembled from the components' action classes."""

import pytest

from aurora_lab.emulator.controlplane.components import COMPONENTS
from aurora_lab.emulator.controlplane.rds_api.provider import build_rds_provider
from aurora_lab.emulator.controlplane.state.component import Actions, Component


class DuplicateActions(Actions):
    def describe_db_clusters(self) -> None: ...


class DuplicateComponent(Component):
    action_classes = (f"{__name__}:DuplicateActions",)


def test_operation_defined_by_two_action_classes_raises_type_error() -> None:
    with pytest.raises(TypeError, match="describe_db_clusters"):
        build_rds_provider((*COMPONENTS, DuplicateComponent))

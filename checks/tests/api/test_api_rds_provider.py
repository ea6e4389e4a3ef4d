"""The RDS API's provider is put together from classes that do not know each other."""

from __future__ import annotations

import pytest

from aurora_lab.emulator.controlplane.components import COMPONENTS
from aurora_lab.emulator.controlplane.rds.provider import build_rds_provider
from aurora_lab.emulator.controlplane.state.component import Actions, Component


class SecondActions(Actions):
    def describe_db_clusters(self) -> None: ...


class Second(Component):
    action_classes = (f"{__name__}:SecondActions",)


def test_an_operation_is_of_one_class() -> None:
    with pytest.raises(TypeError, match="describe_db_clusters"):
        build_rds_provider((*COMPONENTS, Second))

"""The RDS API's provider is put together from classes that do not know each other."""

from __future__ import annotations

import pytest

from aurora_lab.emulator.controlplane.parts import PARTS
from aurora_lab.emulator.controlplane.rds.provider import rds_provider
from aurora_lab.emulator.controlplane.state.part import Actions, Part


class SecondActions(Actions):
    def describe_db_clusters(self) -> None: ...


class Second(Part):
    actions = (f"{__name__}:SecondActions",)


def test_an_operation_is_of_one_class() -> None:
    with pytest.raises(TypeError, match="describe_db_clusters"):
        rds_provider((*PARTS, Second))

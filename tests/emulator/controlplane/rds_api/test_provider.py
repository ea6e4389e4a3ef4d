"""Tests how the RDS provider is assembled from the action classes."""

import pytest

from aurora_lab.emulator.controlplane.rds_api.provider import ACTION_CLASSES, build_rds_provider
from aurora_lab.emulator.controlplane.state.component import Actions


class DuplicateActions(Actions):
    def describe_db_clusters(self) -> None: ...


def test_operation_defined_by_two_action_classes_raises_type_error() -> None:
    with pytest.raises(TypeError, match="describe_db_clusters"):
        build_rds_provider((*ACTION_CLASSES, DuplicateActions))

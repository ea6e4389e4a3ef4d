"""Tests lesson 12's scenario on a fake cluster."""

import pytest

from aurora_lab.course.scenarios.base import ScenarioError
from aurora_lab.course.scenarios.lesson_12 import LibraryScenario
from aurora_lab.emulator.controlplane.state.kms_keys import AWS_MANAGED_KEY_IDS

pytestmark = pytest.mark.extended

RDS_KEY = f"arn:aws:kms:us-west-2:123456789012:key/{AWS_MANAGED_KEY_IDS['alias/aws/rds']}"


@pytest.mark.parametrize("fields", [{}, {"KmsKeyId": RDS_KEY}])
def test_monday_needs_a_customer_managed_key(fakes, fields):
    with pytest.raises(ScenarioError, match=r"12\.6"):
        LibraryScenario(fakes.add_cluster("library-own", **fields)).start_monday()

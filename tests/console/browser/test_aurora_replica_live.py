"""Migrates an RDS instance by clicking. The servers are real, because fake ones can't replicate to a cluster."""

import pytest

from support.console.regions import create_rds_instance, real_region
from support.console.replay import Recorder

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(600)]


def test_aurora_replica_is_created_and_promoted(recorder: Recorder) -> None:
    with recorder.record_and_replay(create_rds_instance, start_region=real_region) as console:
        console.choose_action("plain", "Create Aurora read replica")
        console.fill({"DB cluster identifier": "moved"})
        console.perform("create-aurora-replica", "Create read replica")
        console.expect_row("moved", "Available", "Replica cluster")

        console.choose_action("moved", "Promote")
        console.perform("promote", "Promote")
        console.expect_row("moved", "Available", "Regional cluster")

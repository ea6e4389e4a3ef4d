"""Lesson 12's scenario: an outage whose cause the learner has to find."""

import boto3  # type: ignore[import-untyped]

from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.base import Scenario, ScenarioError
from aurora_lab.course.scenarios.cluster import STATUS_SECONDS
from aurora_lab.course.scenarios.waiting import wait_while
from aurora_lab.emulator.controlplane.state.kms_keys import is_aws_managed_key


class LibraryScenario(Scenario):
    def start_monday(self) -> None:
        """Let a colleague clean up the account, and wait until the cluster is affected."""
        key = self.cluster.describe().get("KmsKeyId")
        if not key or is_aws_managed_key(key):
            raise ScenarioError(
                f"`{self.cluster.name}` isn't what 12.6 asks for. Finish that exercise, and run this cell again."
            )
        # `cluster.client` would print the call, which is the answer.
        kms = boto3.client("kms", region_name=self.cluster.region)
        kms.disable_key(KeyId=key)

        def pending_reason() -> str:
            is_down = self.cluster.describe()["Status"].startswith("inaccessible")
            return "" if is_down else f"{self.cluster.name} is still running."

        wait_while(pending_reason, STATUS_SECONDS)
        print_line(f"The loan desk calls: {self.cluster.name} is down.")

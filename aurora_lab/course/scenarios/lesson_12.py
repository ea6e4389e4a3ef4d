"""Lesson 12's scenario: an outage whose cause the learner has to find."""

from __future__ import annotations

import boto3  # type: ignore[import-untyped]

from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import STATUS_SECONDS
from aurora_lab.course.scenarios.waiting import wait_while


class LibraryScenario(Scenario):
    def start_monday(self) -> None:
        """Let a colleague clean up the account, and wait until the cluster is affected."""
        # `cluster.client` would print the call, which is the answer.
        kms = boto3.client("kms", region_name=self.cluster.region)
        kms.disable_key(KeyId=self.cluster.describe()["KmsKeyId"])

        def pending_reason() -> str:
            is_down = self.cluster.describe()["Status"].startswith("inaccessible")
            return "" if is_down else f"{self.cluster.name} is still running."

        wait_while(pending_reason, STATUS_SECONDS)
        print_line(f"The loan desk calls: {self.cluster.name} is down.")

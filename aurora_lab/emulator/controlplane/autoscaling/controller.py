"""The controller of Application Auto Scaling: it evaluates alarms and runs scaling activities.

    condition                        action
    an unfinished activity           run its next step
    a target's cluster is deleted    remove the target, with its policies and alarms
    a metric has a new datapoint     evaluate the alarms, and start the activity that `decide_scaling` chooses

All state is in the documents, so a killed region resumes where it stopped.
"""

from datetime import UTC, datetime
from functools import cached_property

from aurora_lab.emulator.controlplane.autoscaling.activities import (
    advance_activity,
    apply_scaling_decision,
    count_autoscaled_readers,
    find_unfinished_activity,
    read_scaling_history,
)
from aurora_lab.emulator.controlplane.autoscaling.alarms import build_policy_reading, collect_datapoints
from aurora_lab.emulator.controlplane.autoscaling.documents import (
    ACTIVITY,
    TARGET,
    UNFINISHED_STATUSES,
    Target,
    can_scale,
    find_target_cluster,
    list_policies,
    list_readers,
    remove_target,
    store_policy,
)
from aurora_lab.emulator.controlplane.schema.documents import Cluster
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.models.target_tracking import ReaderFleet, decide_scaling
lazy from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions

POLL_SECONDS = 0.25
"""The reconcile interval, in real seconds, while there are targets or unfinished activities."""


class AutoScalingController(ReconcilingComponent):
    """The only thread that evaluates scaling policies and runs scaling activities."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "reader scaling", POLL_SECONDS)

    def reconcile(self) -> float | None:
        store = self.region.store
        unfinished = [item for item in store.all(ACTIVITY) if item["StatusCode"] in UNFINISHED_STATUSES]
        for activity in unfinished:
            advance_activity(self.region, self.instance_actions, activity)
        targets = store.all(TARGET)
        for target in targets:
            with store.transaction():
                self._reconcile_target(target["ResourceId"])
        return POLL_SECONDS if unfinished or targets else None

    @cached_property
    def instance_actions(self) -> InstanceActions:
        """The API actions on instances, which auto scaling calls like any other client."""
        return InstanceActions(self.region)

    def _reconcile_target(self, resource_id: str) -> None:
        region = self.region
        target = region.store.get(TARGET, resource_id)
        cluster = find_target_cluster(region, resource_id)
        if target is None:
            return
        if cluster is None:
            remove_target(region, resource_id)
            return
        now = datetime.now(UTC)
        policies = list_policies(region, resource_id)
        changed = [policy for policy in policies if collect_datapoints(region, policy, now)]
        for policy in changed:
            store_policy(region, policy)
        if changed and find_unfinished_activity(region, resource_id) is None:
            decision = decide_scaling(
                self._fleet_state(target, cluster),
                [build_policy_reading(policy) for policy in policies],
                read_scaling_history(region, target),
            )
            apply_scaling_decision(region, cluster, policies, decision)

    def _fleet_state(self, target: Target, cluster: Cluster) -> ReaderFleet:
        region = self.region
        suspended = target["SuspendedState"]
        return ReaderFleet(
            readers=len(list_readers(region, cluster)),
            removable=count_autoscaled_readers(region, target["ResourceId"], cluster),
            minimum=target["MinCapacity"],
            maximum=target["MaxCapacity"],
            is_available=can_scale(region, cluster),
            out_suspended=suspended["DynamicScalingOutSuspended"],
            in_suspended=suspended["DynamicScalingInSuspended"],
        )

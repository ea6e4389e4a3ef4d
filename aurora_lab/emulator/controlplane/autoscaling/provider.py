"""The actions of Application Auto Scaling, for the readers of Aurora clusters (FACTS 6.1)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.autoscaling import documents
from aurora_lab.emulator.controlplane.autoscaling.documents import Policy, Target
from aurora_lab.emulator.controlplane.autoscaling.keeper import ReaderScaling, adjust
from aurora_lab.emulator.controlplane.state.common import public
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.store import Kind, picked

CONFIGURATION = "TargetTrackingScalingPolicyConfiguration"
MOST_POLICIES = 50
"""The maximum for a target: the service's default quota."""


class ScalingProvider(Actions):
    """A method for each operation; those without one are answered as not implemented."""

    def register_scalable_target(
        self,
        *,
        ServiceNamespace: str,
        ResourceId: str,
        ScalableDimension: str,
        MinCapacity: int | None = None,
        MaxCapacity: int | None = None,
        RoleARN: str | None = None,
        SuspendedState: Any | None = None,
        Tags: dict[str, str] | None = None,
    ) -> dict[str, Any]:
        """Register a cluster or change its range. The readers of an active cluster are adjusted to it."""
        del RoleARN  # Aurora has a service-linked role, which is used whatever is given (FACTS 6.13).
        region = self.region
        resource = documents.checked_resource(ServiceNamespace, ResourceId, ScalableDimension)
        with region.store.transaction():
            cluster = documents.cluster_of(region, resource)
            if cluster is None:
                raise documents.invalid(f"DB cluster does not exist: {resource}")
            target = region.store.get(documents.TARGET, resource)
            before: Any = target or {}
            minimum, maximum = documents.check_capacity(
                before.get("MinCapacity") if MinCapacity is None else MinCapacity,
                before.get("MaxCapacity") if MaxCapacity is None else MaxCapacity,
            )
            if target is None:
                target = documents.new_target(region, resource, minimum, maximum)
                target["_lab"]["tags"] = documents.checked_tags(target["ScalableTargetARN"], Tags or {})
            elif Tags:
                raise documents.invalid(
                    "A scalable target that is registered already is tagged with TagResource."
                )
            target.update({"MinCapacity": minimum, "MaxCapacity": maximum})
            if SuspendedState:
                target["SuspendedState"].update(SuspendedState)
            region.store.put(documents.TARGET, resource, target)
            adjust(region, target, cluster)
        region.part(ReaderScaling).wake()
        return {"ScalableTargetARN": target["ScalableTargetARN"]}

    def describe_scalable_targets(
        self,
        *,
        ServiceNamespace: str,
        ResourceIds: Sequence[str] | None = None,
        ScalableDimension: str | None = None,
    ) -> dict[str, Any]:
        found = self._of(documents.TARGET, ServiceNamespace, ResourceIds, ScalableDimension)
        return {"ScalableTargets": [public(item) for item in found]}

    def deregister_scalable_target(
        self, *, ServiceNamespace: str, ResourceId: str, ScalableDimension: str
    ) -> dict[str, Any]:
        """Remove a target with its policies and alarms. The readers that it created stay."""
        resource = documents.checked_resource(ServiceNamespace, ResourceId, ScalableDimension)
        with self.region.store.transaction():
            self._target(resource)
            documents.remove_target(self.region, resource)
        return {}

    def put_scaling_policy(
        self,
        *,
        PolicyName: str,
        ServiceNamespace: str,
        ResourceId: str,
        ScalableDimension: str,
        PolicyType: str | None = None,
        StepScalingPolicyConfiguration: dict[str, Any] | None = None,
        TargetTrackingScalingPolicyConfiguration: dict[str, Any] | None = None,
        PredictiveScalingPolicyConfiguration: dict[str, Any] | None = None,
    ) -> dict[str, Any]:
        """Create a target tracking policy with its two alarms, or change its configuration."""
        region = self.region
        resource = documents.checked_resource(ServiceNamespace, ResourceId, ScalableDimension)
        with region.store.transaction():
            self._target(resource)
            policy = region.store.get(documents.POLICY, documents.policy_id(resource, PolicyName))
            # Parameters that are missing stay the same.
            kept: Any = policy or {}
            configuration = documents.checked_configuration(
                resource,
                PolicyType or kept.get("PolicyType"),
                TargetTrackingScalingPolicyConfiguration or kept.get(CONFIGURATION),
                step=StepScalingPolicyConfiguration is not None,
                predictive=PredictiveScalingPolicyConfiguration is not None,
            )
            metric = documents.tracked_metric(configuration)
            others = [
                item for item in documents.policies_of(region, resource) if item["PolicyName"] != PolicyName
            ]
            if any(_metric_of(item) == metric for item in others):
                raise documents.invalid(
                    "Only one TargetTrackingScaling policy for a given metric specification is allowed."
                )
            if policy is None and len(others) >= MOST_POLICIES:
                raise aws_error(
                    "LimitExceededException",
                    f"A scalable target can have at most {MOST_POLICIES} scaling policies.",
                    documents.SERVICE,
                )
            if policy is None or _metric_of(policy) != metric:
                # Measurements of another metric say nothing about this one.
                same = picked(kept, ("PolicyARN", "CreationTime"))
                policy = documents.new_policy(region, resource, PolicyName)
                policy.update(same)
            policy["TargetTrackingScalingPolicyConfiguration"] = configuration
            documents.put_policy(region, policy)
        region.part(ReaderScaling).wake()
        return {"PolicyARN": policy["PolicyARN"], "Alarms": documents.alarms_of(region, policy)}

    def describe_scaling_policies(
        self,
        *,
        ServiceNamespace: str,
        PolicyNames: Sequence[str] | None = None,
        ResourceId: str | None = None,
        ScalableDimension: str | None = None,
    ) -> dict[str, Any]:
        resources = None if ResourceId is None else [ResourceId]
        found = [
            {**public(item), "Alarms": documents.alarms_of(self.region, item)}
            for item in self._of(documents.POLICY, ServiceNamespace, resources, ScalableDimension)
            if not PolicyNames or item["PolicyName"] in PolicyNames
        ]
        return {"ScalingPolicies": found}

    def describe_scheduled_actions(
        self,
        *,
        ServiceNamespace: str,
        ScheduledActionNames: Sequence[str] | None = None,
        ResourceId: str | None = None,
        ScalableDimension: str | None = None,
    ) -> dict[str, Any]:
        """There are no scheduled actions here."""
        del ScheduledActionNames
        documents.check_namespace(ServiceNamespace)
        documents.check_filter(ResourceId, ScalableDimension)
        return {"ScheduledActions": []}

    def delete_scaling_policy(
        self, *, PolicyName: str, ServiceNamespace: str, ResourceId: str, ScalableDimension: str
    ) -> dict[str, Any]:
        store = self.region.store
        resource = documents.checked_resource(ServiceNamespace, ResourceId, ScalableDimension)
        with store.transaction():
            identifier = documents.policy_id(resource, PolicyName)
            if store.get(documents.POLICY, identifier) is None:
                raise documents.not_found(
                    f"No scaling policy found for service namespace: {ServiceNamespace}, resource ID: {resource}, "
                    f"scalable dimension: {ScalableDimension}, policy name: {PolicyName}"
                )
            store.delete(documents.POLICY, identifier)
        return {}

    def describe_scaling_activities(
        self,
        *,
        ServiceNamespace: str,
        ResourceId: str | None = None,
        ScalableDimension: str | None = None,
        IncludeNotScaledActivities: bool = False,
    ) -> dict[str, Any]:
        """The activities, the newest first; on request also those that didn't scale, with the reasons."""
        resources = None if ResourceId is None else [ResourceId]
        found = [
            item
            for item in self._of(documents.ACTIVITY, ServiceNamespace, resources, ScalableDimension)
            if IncludeNotScaledActivities or "NotScaledReasons" not in item
        ]
        return {"ScalingActivities": [public(item) for item in documents.newest_first(found)]}

    def list_tags_for_resource(self, *, ResourceARN: str) -> dict[str, Any]:
        return {"Tags": self._by_arn(ResourceARN)["_lab"]["tags"]}

    def tag_resource(self, *, ResourceARN: str, Tags: dict[str, str]) -> dict[str, Any]:
        """Add or change a target's tags."""
        with self.region.store.transaction():
            target = self._by_arn(ResourceARN)
            target["_lab"]["tags"] = documents.checked_tags(ResourceARN, {**target["_lab"]["tags"], **Tags})
            self.region.store.put(documents.TARGET, target["ResourceId"], target)
        return {}

    def untag_resource(self, *, ResourceARN: str, TagKeys: Sequence[str]) -> dict[str, Any]:
        """Remove a target's tags; unknown keys are ignored."""
        with self.region.store.transaction():
            target = self._by_arn(ResourceARN)
            for key in TagKeys:
                target["_lab"]["tags"].pop(key, None)
            self.region.store.put(documents.TARGET, target["ResourceId"], target)
        return {}

    def _of(
        self, kind: Kind[Any], namespace: str, resources: Sequence[str] | None, dimension: str | None
    ) -> list[Any]:
        """The documents of a kind: all, or those of some resources. Raises ValidationException."""
        documents.check_namespace(namespace)
        documents.check_filter(resources, dimension)
        wanted = {each.lower() for each in resources or ()}
        return [
            item
            for item in self.region.store.all(kind)
            if (not wanted or item["ResourceId"] in wanted) and dimension in (None, item["ScalableDimension"])
        ]

    def _target(self, resource: str) -> Target:
        target = self.region.store.get(documents.TARGET, resource)
        if target is None:
            raise documents.no_target(resource)
        return target

    def _by_arn(self, arn: str) -> Target:
        for target in self.region.store.all(documents.TARGET):
            if target["ScalableTargetARN"] == arn:
                return target
        message = f"There is no scalable target {arn}."
        raise aws_error("ResourceNotFoundException", message, documents.SERVICE, ResourceName=arn)


def _metric_of(policy: Policy) -> tuple[str, str, str | None]:
    return documents.tracked_metric(policy["TargetTrackingScalingPolicyConfiguration"])

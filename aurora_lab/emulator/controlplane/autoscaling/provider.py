"""The actions of Application Auto Scaling, for the readers of Aurora clusters (FACTS 6.1)."""

from collections.abc import Sequence
from typing import Any

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.autoscaling import documents, validation
from aurora_lab.emulator.controlplane.autoscaling.activities import enforce_capacity_range
from aurora_lab.emulator.controlplane.autoscaling.controller import AutoScalingController
from aurora_lab.emulator.controlplane.autoscaling.documents import Policy, Target
from aurora_lab.emulator.controlplane.state.common import public_fields
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Kind, pick_fields

CONFIGURATION_FIELD = "TargetTrackingScalingPolicyConfiguration"
MAX_POLICIES_PER_TARGET = 50
"""The service's default quota."""


class ScalingProvider(Actions):
    """Implements each supported action as a method. Other actions are reported as not implemented."""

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
    ) -> Document:
        """Register a cluster or change its capacity range. An available cluster is scaled into the range."""
        del RoleARN  # Aurora always uses its service-linked role (FACTS 6.13).
        region = self.region
        resource_id = validation.normalize_resource_id(ServiceNamespace, ResourceId, ScalableDimension)
        with region.store.transaction():
            cluster = documents.find_target_cluster(region, resource_id)
            if cluster is None:
                raise validation.validation_error(f"DB cluster does not exist: {resource_id}")
            target = region.store.get(documents.TARGET, resource_id)
            current: Any = target or {}
            minimum, maximum = validation.validate_capacity_range(
                current.get("MinCapacity") if MinCapacity is None else MinCapacity,
                current.get("MaxCapacity") if MaxCapacity is None else MaxCapacity,
            )
            if target is None:
                target = documents.build_target(region, resource_id, minimum, maximum)
                target["_lab"]["tags"] = validation.validate_target_tags(
                    target["ScalableTargetARN"], Tags or {}
                )
            elif Tags:
                raise validation.validation_error(
                    "This scalable target is already registered. Use TagResource to tag it."
                )
            target.update({"MinCapacity": minimum, "MaxCapacity": maximum})
            if SuspendedState:
                target["SuspendedState"].update(SuspendedState)
            region.store.put(documents.TARGET, resource_id, target)
            enforce_capacity_range(region, target, cluster)
        region.component(AutoScalingController).wake()
        return {"ScalableTargetARN": target["ScalableTargetARN"]}

    def describe_scalable_targets(
        self,
        *,
        ServiceNamespace: str,
        ResourceIds: Sequence[str] | None = None,
        ScalableDimension: str | None = None,
    ) -> Document:
        targets = self._list_documents(documents.TARGET, ServiceNamespace, ResourceIds, ScalableDimension)
        return {"ScalableTargets": [public_fields(item) for item in targets]}

    def deregister_scalable_target(
        self, *, ServiceNamespace: str, ResourceId: str, ScalableDimension: str
    ) -> Document:
        """Remove a target with its policies and alarms. The readers that it created are kept."""
        resource_id = validation.normalize_resource_id(ServiceNamespace, ResourceId, ScalableDimension)
        with self.region.store.transaction():
            self._get_target(resource_id)
            documents.remove_target(self.region, resource_id)
        return {}

    def put_scaling_policy(
        self,
        *,
        PolicyName: str,
        ServiceNamespace: str,
        ResourceId: str,
        ScalableDimension: str,
        PolicyType: str | None = None,
        StepScalingPolicyConfiguration: Document | None = None,
        TargetTrackingScalingPolicyConfiguration: Document | None = None,
        PredictiveScalingPolicyConfiguration: Document | None = None,
    ) -> Document:
        """Create a target tracking policy with its two alarms, or change its configuration."""
        region = self.region
        resource_id = validation.normalize_resource_id(ServiceNamespace, ResourceId, ScalableDimension)
        with region.store.transaction():
            self._get_target(resource_id)
            policy = region.store.get(documents.POLICY, documents.policy_store_key(resource_id, PolicyName))
            # Omitted parameters keep their values.
            current: Any = policy or {}
            configuration = validation.validate_policy_configuration(
                resource_id,
                PolicyType or current.get("PolicyType"),
                TargetTrackingScalingPolicyConfiguration or current.get(CONFIGURATION_FIELD),
                has_step_config=StepScalingPolicyConfiguration is not None,
                has_predictive_config=PredictiveScalingPolicyConfiguration is not None,
            )
            metric = documents.tracked_metric(configuration)
            other_policies = [
                item
                for item in documents.list_policies(region, resource_id)
                if item["PolicyName"] != PolicyName
            ]
            if any(_policy_metric(item) == metric for item in other_policies):
                raise validation.validation_error(
                    "Only one TargetTrackingScaling policy for a given metric specification is allowed."
                )
            if policy is None and len(other_policies) >= MAX_POLICIES_PER_TARGET:
                raise aws_error(
                    "LimitExceededException",
                    f"A scalable target can have at most {MAX_POLICIES_PER_TARGET} scaling policies.",
                    validation.SERVICE,
                )
            if policy is None or _policy_metric(policy) != metric:
                # Start without datapoints, because the previous metric's datapoints don't apply.
                identity = pick_fields(current, ("PolicyARN", "CreationTime"))
                policy = documents.build_policy(region, resource_id, PolicyName)
                policy.update(identity)
            policy["TargetTrackingScalingPolicyConfiguration"] = configuration
            documents.store_policy(region, policy)
        region.component(AutoScalingController).wake()
        return {"PolicyARN": policy["PolicyARN"], "Alarms": documents.format_policy_alarms(region, policy)}

    def describe_scaling_policies(
        self,
        *,
        ServiceNamespace: str,
        PolicyNames: Sequence[str] | None = None,
        ResourceId: str | None = None,
        ScalableDimension: str | None = None,
    ) -> Document:
        resource_ids = None if ResourceId is None else [ResourceId]
        policies = [
            {**public_fields(item), "Alarms": documents.format_policy_alarms(self.region, item)}
            for item in self._list_documents(
                documents.POLICY, ServiceNamespace, resource_ids, ScalableDimension
            )
            if not PolicyNames or item["PolicyName"] in PolicyNames
        ]
        return {"ScalingPolicies": policies}

    def describe_scheduled_actions(
        self,
        *,
        ServiceNamespace: str,
        ScheduledActionNames: Sequence[str] | None = None,
        ResourceId: str | None = None,
        ScalableDimension: str | None = None,
    ) -> Document:
        """Return an empty list: the lab has no scheduled actions."""
        del ScheduledActionNames
        validation.validate_namespace(ServiceNamespace)
        validation.validate_dimension_filter(ResourceId, ScalableDimension)
        return {"ScheduledActions": []}

    def delete_scaling_policy(
        self, *, PolicyName: str, ServiceNamespace: str, ResourceId: str, ScalableDimension: str
    ) -> Document:
        store = self.region.store
        resource_id = validation.normalize_resource_id(ServiceNamespace, ResourceId, ScalableDimension)
        with store.transaction():
            identifier = documents.policy_store_key(resource_id, PolicyName)
            if store.get(documents.POLICY, identifier) is None:
                raise validation.not_found_error(
                    f"No scaling policy found for service namespace: {ServiceNamespace}, resource ID: {resource_id}, "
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
    ) -> Document:
        """List activities, newest first. On request, include those that did not scale, with the reasons."""
        resource_ids = None if ResourceId is None else [ResourceId]
        activities = [
            item
            for item in self._list_documents(
                documents.ACTIVITY, ServiceNamespace, resource_ids, ScalableDimension
            )
            if IncludeNotScaledActivities or "NotScaledReasons" not in item
        ]
        return {
            "ScalingActivities": [public_fields(item) for item in documents.sort_newest_first(activities)]
        }

    def list_tags_for_resource(self, *, ResourceARN: str) -> Document:
        return {"Tags": self._get_target_by_arn(ResourceARN)["_lab"]["tags"]}

    def tag_resource(self, *, ResourceARN: str, Tags: dict[str, str]) -> Document:
        """Add or change a target's tags."""
        with self.region.store.transaction():
            target = self._get_target_by_arn(ResourceARN)
            target["_lab"]["tags"] = validation.validate_target_tags(
                ResourceARN, {**target["_lab"]["tags"], **Tags}
            )
            self.region.store.put(documents.TARGET, target["ResourceId"], target)
        return {}

    def untag_resource(self, *, ResourceARN: str, TagKeys: Sequence[str]) -> Document:
        """Remove a target's tags; unknown keys are ignored."""
        with self.region.store.transaction():
            target = self._get_target_by_arn(ResourceARN)
            for key in TagKeys:
                target["_lab"]["tags"].pop(key, None)
            self.region.store.put(documents.TARGET, target["ResourceId"], target)
        return {}

    def _list_documents(
        self, kind: Kind[Any], namespace: str, resource_ids: Sequence[str] | None, dimension: str | None
    ) -> list[Any]:
        """Return the documents of a kind, optionally only those of some resources. Raises ValidationException."""
        validation.validate_namespace(namespace)
        validation.validate_dimension_filter(resource_ids, dimension)
        normalized_ids = {resource_id.lower() for resource_id in resource_ids or ()}
        return [
            item
            for item in self.region.store.all(kind)
            if (not normalized_ids or item["ResourceId"] in normalized_ids)
            and dimension in (None, item["ScalableDimension"])
        ]

    def _get_target(self, resource_id: str) -> Target:
        target = self.region.store.get(documents.TARGET, resource_id)
        if target is None:
            raise validation.not_found_error(
                f"No scalable target registered for service namespace: {documents.SERVICE_NAMESPACE}, "
                f"resource ID: {resource_id}, scalable dimension: {documents.SCALABLE_DIMENSION}"
            )
        return target

    def _get_target_by_arn(self, arn: str) -> Target:
        for target in self.region.store.all(documents.TARGET):
            if target["ScalableTargetARN"] == arn:
                return target
        message = f"There is no scalable target {arn}."
        raise aws_error("ResourceNotFoundException", message, validation.SERVICE, ResourceName=arn)


def _policy_metric(policy: Policy) -> tuple[str, str, str | None]:
    return documents.tracked_metric(policy["TargetTrackingScalingPolicyConfiguration"])

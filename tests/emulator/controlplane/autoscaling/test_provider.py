"""Tests of the Application Auto Scaling API through boto3: targets, policies, tags, pages and errors."""

import re
from collections.abc import Iterator
from typing import Any

import pytest
from botocore import xform_name
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.api.models import service_model
from support.api.random_values import random_value
from support.api.stub_server import boto_client, expect_client_error, serve_providers
from support.fakes.autoscaling import (
    TARGET_PARAMS,
    AutoScaling,
    scalable_target,
    tracking_policy,
)
from support.fakes.region import FakeRegion
from support.random_seed import seeded_random

pytestmark = pytest.mark.extended


@pytest.fixture
def scaling(idle_region: FakeRegion) -> AutoScaling:
    driver = AutoScaling(idle_region)
    driver.add_cluster("shop", readers=1)
    return driver


@pytest.fixture
def client(scaling: AutoScaling) -> Iterator[Any]:
    with serve_providers({"application-autoscaling": scaling.provider}) as server:
        yield boto_client(server, "application-autoscaling", parameter_validation=False)


def test_scalable_target_is_registered_updated_and_deregistered(client: Any) -> None:
    arn = client.register_scalable_target(**scalable_target("Shop"), MinCapacity=1, MaxCapacity=4)[
        "ScalableTargetARN"
    ]
    assert re.fullmatch(r"arn:aws:application-autoscaling:us-west-2:123456789012:scalable-target/\w{36}", arn)
    (target,) = client.describe_scalable_targets(ServiceNamespace="rds")["ScalableTargets"]
    assert target["ResourceId"] == "cluster:shop" and (target["MinCapacity"], target["MaxCapacity"]) == (1, 4)
    assert target["RoleARN"].endswith("/AWSServiceRoleForApplicationAutoScaling_RDSCluster")
    assert target["CreationTime"].tzinfo is not None and not any(target["SuspendedState"].values())
    # Omitted parameters keep their values.
    client.register_scalable_target(
        **scalable_target("shop"), SuspendedState={"DynamicScalingInSuspended": True}
    )
    updated = client.register_scalable_target(**scalable_target("shop"), MaxCapacity=2)
    assert updated["ScalableTargetARN"] == arn
    (target,) = client.describe_scalable_targets(**TARGET_PARAMS, ResourceIds=["cluster:shop"])[
        "ScalableTargets"
    ]
    assert (target["MinCapacity"], target["MaxCapacity"]) == (1, 2)
    assert [name for name, on in target["SuspendedState"].items() if on] == ["DynamicScalingInSuspended"]
    no_match = client.describe_scalable_targets(ServiceNamespace="rds", ResourceIds=["cluster:other"])
    assert no_match["ScalableTargets"] == []
    client.deregister_scalable_target(**scalable_target("shop"))
    assert client.describe_scalable_targets(ServiceNamespace="rds")["ScalableTargets"] == []
    assert expect_client_error(client.deregister_scalable_target, **scalable_target("shop")) == (
        "ObjectNotFoundException",
        "No scalable target registered for service namespace: rds, resource ID: cluster:shop, "
        "scalable dimension: rds:cluster:ReadReplicaCount",
    )


def test_invalid_or_unsupported_target_request_is_rejected(client: Any) -> None:
    register = client.register_scalable_target
    capacity = {"MinCapacity": 0, "MaxCapacity": 15}
    assert expect_client_error(register, **scalable_target("shop"), MinCapacity=1)[0] == "ValidationException"
    for invalid in ({"MinCapacity": -1}, {"MaxCapacity": 16}, {"MinCapacity": 3, "MaxCapacity": 2}):
        assert (
            expect_client_error(register, **scalable_target("shop"), **{**capacity, **invalid})[0]
            == "ValidationException"
        )
    assert "does not exist" in expect_client_error(register, **scalable_target("nosuch"), **capacity)[1]
    invalid_target = {**scalable_target("shop"), "ResourceId": "shop"}
    assert (
        "Unsupported service namespace, resource type or scalable dimension"
        in expect_client_error(register, **invalid_target, **capacity)[1]
    )
    invalid_target = {**scalable_target("shop"), "ScalableDimension": "ecs:service:DesiredCount"}
    assert expect_client_error(register, **invalid_target, **capacity)[0] == "ValidationException"
    invalid_target = {**scalable_target("shop"), "ServiceNamespace": "nonsense"}
    assert "enum value set" in expect_client_error(register, **invalid_target, **capacity)[1]
    assert expect_client_error(client.describe_scalable_targets, **TARGET_PARAMS)[0] == "ValidationException"
    for service in ("ecs", "dynamodb"):
        code, message = expect_client_error(client.describe_scalable_targets, ServiceNamespace=service)
        assert code == "NotImplemented" and service in message
    scheduled = {"ScheduledActionName": "night", "Schedule": "rate(1 day)"}
    assert expect_client_error(client.put_scheduled_action, **scalable_target("shop"), **scheduled) == (
        "NotImplemented",
        "The operation PutScheduledAction is not implemented by this local Aurora region.",
    )


@pytest.mark.essential
def test_policy_is_created_with_two_alarms_updated_and_deleted(client: Any, scaling: AutoScaling) -> None:
    put = client.put_scaling_policy
    assert (
        expect_client_error(put, PolicyName="p", **scalable_target("shop"), **tracking_policy(50))[0]
        == "ObjectNotFoundException"
    )
    client.register_scalable_target(**scalable_target("shop"), MinCapacity=1, MaxCapacity=4)
    created = put(PolicyName="p", **scalable_target("shop"), **tracking_policy(50, "CPUUtilization"))
    assert re.fullmatch(
        r"arn:aws:autoscaling:us-west-2:123456789012:scalingPolicy:[\w-]{36}:resource/rds/cluster:shop:policyName/p",
        created["PolicyARN"],
    )
    high, low = (alarm["AlarmName"] for alarm in created["Alarms"])
    assert re.fullmatch(r"TargetTracking-cluster:shop-AlarmHigh-[\w-]{36}", high)
    assert re.fullmatch(r"TargetTracking-cluster:shop-AlarmLow-[\w-]{36}", low)
    new_policy = tracking_policy(
        60, "CPUUtilization", ScaleInCooldown=0, ScaleOutCooldown=300, DisableScaleIn=True
    )
    changed = put(PolicyName="p", **scalable_target("shop"), **new_policy)
    assert changed == {**changed, "PolicyARN": created["PolicyARN"], "Alarms": created["Alarms"]}
    (policy,) = client.describe_scaling_policies(**scalable_target("shop"), PolicyNames=["p"])[
        "ScalingPolicies"
    ]
    assert policy == {**policy, **new_policy}
    assert policy["Alarms"] == created["Alarms"]
    unchanged = put(PolicyName="p", **scalable_target("shop"))
    assert unchanged["Alarms"] == created["Alarms"]
    # A different metric gets a new pair of alarms.
    other = put(PolicyName="p", **scalable_target("shop"), **tracking_policy(60))
    assert other["PolicyARN"] == created["PolicyARN"] and other["Alarms"] != created["Alarms"]
    put(PolicyName="q", **scalable_target("shop"), **tracking_policy(60, "CPUUtilization"))
    assert (
        "Only one TargetTrackingScaling policy"
        in expect_client_error(put, PolicyName="r", **scalable_target("shop"), **tracking_policy(9))[1]
    )
    client.delete_scaling_policy(PolicyName="p", **scalable_target("shop"))
    code, message = expect_client_error(
        client.delete_scaling_policy, PolicyName="p", **scalable_target("shop")
    )
    assert code == "ObjectNotFoundException" and message.endswith("policy name: p")
    client.deregister_scalable_target(**scalable_target("shop"))
    assert client.describe_scaling_policies(ServiceNamespace="rds")["ScalingPolicies"] == []
    assert scaling.store.all("ScalingPolicy") == []


def test_invalid_or_unsupported_policy_is_rejected(client: Any) -> None:
    client.register_scalable_target(**scalable_target("shop"), MinCapacity=1, MaxCapacity=4)

    def error_code(**params: Any) -> str:
        return expect_client_error(
            client.put_scaling_policy, PolicyName="p", **scalable_target("shop"), **params
        )[0]

    valid = tracking_policy(50)
    configuration = valid["TargetTrackingScalingPolicyConfiguration"]
    key = "TargetTrackingScalingPolicyConfiguration"
    custom = {
        "MetricName": "AuroraReplicaLag",
        "Namespace": "AWS/RDS",
        "Statistic": "Average",
        "Dimensions": [{"Name": "DBClusterIdentifier", "Value": "shop"}, {"Name": "Role", "Value": "READER"}],
    }
    assert error_code(**{key: configuration}) == "ValidationException"
    assert error_code(PolicyType="TargetTrackingScaling") == "ValidationException"
    assert error_code(PolicyType="PredictiveScaling") == "ValidationException"
    assert error_code(PolicyType="StepScaling", StepScalingPolicyConfiguration={}) == "NotImplemented"
    for invalid in (
        {"TargetValue": 0},
        {"TargetValue": -3},
        {"ScaleOutCooldown": -1},
        {"CustomizedMetricSpecification": custom},
        {"PredefinedMetricSpecification": {"PredefinedMetricType": "ECSServiceAverageCPUUtilization"}},
        {
            "PredefinedMetricSpecification": {
                "PredefinedMetricType": "RDSReaderAverageCPUUtilization",
                "ResourceLabel": "app/x",
            }
        },
    ):
        assert error_code(**{**valid, key: {**configuration, **invalid}}) == "ValidationException", invalid
    target_only = {"TargetValue": 50}
    assert error_code(**{**valid, key: target_only}) == "ValidationException"
    incomplete = {name: value for name, value in custom.items() if name != "Statistic"}
    assert (
        error_code(**{**valid, key: {**target_only, "CustomizedMetricSpecification": incomplete}})
        == "ValidationException"
    )
    for unsupported in ({"Namespace": "Mine"}, {"Dimensions": []}):
        config = {**target_only, "CustomizedMetricSpecification": {**custom, **unsupported}}
        assert error_code(**{**valid, key: config}) == "NotImplemented"
    assert (
        error_code(**{**valid, key: {**target_only, "CustomizedMetricSpecification": {"Metrics": []}}})
        == "NotImplemented"
    )
    valid[key] = {**target_only, "CustomizedMetricSpecification": custom}
    assert client.put_scaling_policy(PolicyName="p", **scalable_target("shop"), **valid)["Alarms"]


def test_target_tags_are_added_removed_and_validated(client: Any) -> None:
    arn = client.register_scalable_target(
        **scalable_target("shop"), MinCapacity=1, MaxCapacity=2, Tags={"a": "1"}
    )["ScalableTargetARN"]
    client.tag_resource(ResourceARN=arn, Tags={"b": "2", "a": "3"})
    client.untag_resource(ResourceARN=arn, TagKeys=["b", "nosuch"])
    assert client.list_tags_for_resource(ResourceARN=arn)["Tags"] == {"a": "3"}
    assert (
        expect_client_error(client.tag_resource, ResourceARN=arn, Tags={"aws:x": ""})[0]
        == "ValidationException"
    )
    many = {f"k{n}": "" for n in range(50)}
    assert expect_client_error(client.tag_resource, ResourceARN=arn, Tags=many)[0] == "TooManyTagsException"
    unknown_arn = arn[:-1] + "-"
    assert (
        expect_client_error(client.list_tags_for_resource, ResourceARN=unknown_arn)[0]
        == "ResourceNotFoundException"
    )
    assert (
        expect_client_error(client.register_scalable_target, **scalable_target("shop"), Tags={"c": ""})[0]
        == "ValidationException"
    )


def test_policies_are_limited_to_fifty_and_paginated(client: Any) -> None:
    client.register_scalable_target(**scalable_target("shop"), MinCapacity=1, MaxCapacity=2)
    dimensions = [{"Name": "DBClusterIdentifier", "Value": "shop"}, {"Name": "Role", "Value": "READER"}]

    def put(number: int) -> None:
        custom = {
            "MetricName": f"Metric{number}",
            "Namespace": "AWS/RDS",
            "Statistic": "Average",
            "Dimensions": dimensions,
        }
        configuration = {"TargetValue": 1.0, "CustomizedMetricSpecification": custom}
        client.put_scaling_policy(
            PolicyName=f"p{number:02}",
            **scalable_target("shop"),
            PolicyType="TargetTrackingScaling",
            TargetTrackingScalingPolicyConfiguration=configuration,
        )

    for number in range(50):
        put(number)
    assert expect_client_error(put, number=50)[0] == "LimitExceededException"
    first = client.describe_scaling_policies(ServiceNamespace="rds")
    assert len(first["ScalingPolicies"]) == 10
    names = [
        item["PolicyName"]
        for page in client.get_paginator("describe_scaling_policies").paginate(
            ServiceNamespace="rds", PaginationConfig={"PageSize": 7}
        )
        for item in page["ScalingPolicies"]
    ]
    assert names == [f"p{number:02}" for number in range(50)]
    describe = client.describe_scaling_policies
    assert expect_client_error(describe, ServiceNamespace="rds", MaxResults=11)[0] == "ValidationException"
    assert (
        expect_client_error(describe, ServiceNamespace="rds", NextToken="x")[0] == "InvalidNextTokenException"
    )


def test_random_valid_requests_never_cause_internal_failure(client: Any, scaling: AutoScaling) -> None:
    """Each request succeeds or is rejected, and the controller can reconcile the resulting state."""
    rng = seeded_random()
    model = service_model("application-autoscaling")
    outcomes = set()
    client.register_scalable_target(**scalable_target("shop"), MinCapacity=0, MaxCapacity=15)
    for _ in range(300):
        name = rng.choice([member for member in model.operation_names if "Scheduled" not in member])
        shape: Any = model.operation_model(name).input_shape
        params = random_value(shape, rng)
        optional = [member for member in params if member not in shape.required_members]
        for member in rng.sample(optional, rng.randint(0, len(optional))):
            del params[member]
        params |= {
            key: value
            for key, value in scalable_target("shop").items()
            if key in params and rng.random() < 0.9
        }
        if "PolicyType" in params:
            params["PolicyType"] = "TargetTrackingScaling"
        try:
            getattr(client, xform_name(name))(**params)
            outcomes.add("done")
        except ClientError as error:
            outcomes.add(error.response["Error"]["Code"])
        scaling.reconcile()
    assert "InternalFailure" not in outcomes and {"done", "ValidationException"} <= outcomes, outcomes

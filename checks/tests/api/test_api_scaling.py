"""Application Auto Scaling through boto3: targets, policies, tags, pages, and what is refused with which error."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from botocore import xform_name
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.api.dispatch import find_provider_mismatches
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.autoscaling.provider import ScalingProvider
from support.api.random_values import random_value
from support.api.stub_server import boto_client, expect_client_error, serve_providers
from support.fakes.autoscaling import (
    TARGET_PARAMS,
    FakeScalingRegion,
    make_scaling_region,
    scalable_target,
    tracking_policy,
)
from support.random_seed import seeded_random


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeScalingRegion]:
    with make_scaling_region(tmp_path) as opened:
        opened.add_cluster("shop", readers=1)
        yield opened


@pytest.fixture
def client(region: FakeScalingRegion) -> Iterator[Any]:
    with serve_providers({"application-autoscaling": region.provider}) as server:
        yield boto_client(server, "application-autoscaling", parameter_validation=False)


def test_every_action_of_the_provider_fits_the_model() -> None:
    assert find_provider_mismatches("application-autoscaling", ScalingProvider) == []


def test_a_target_is_registered_changed_and_deregistered(client: Any) -> None:
    arn = client.register_scalable_target(**scalable_target("Shop"), MinCapacity=1, MaxCapacity=4)[
        "ScalableTargetARN"
    ]
    assert re.fullmatch(r"arn:aws:application-autoscaling:us-west-2:123456789012:scalable-target/\w{36}", arn)
    (shown,) = client.describe_scalable_targets(ServiceNamespace="rds")["ScalableTargets"]
    assert shown["ResourceId"] == "cluster:shop" and (shown["MinCapacity"], shown["MaxCapacity"]) == (1, 4)
    assert shown["RoleARN"].endswith("/AWSServiceRoleForApplicationAutoScaling_RDSCluster")
    assert shown["CreationTime"].tzinfo is not None and not any(shown["SuspendedState"].values())
    # What is not given stays as it is.
    client.register_scalable_target(
        **scalable_target("shop"), SuspendedState={"DynamicScalingInSuspended": True}
    )
    again = client.register_scalable_target(**scalable_target("shop"), MaxCapacity=2)
    assert again["ScalableTargetARN"] == arn
    (shown,) = client.describe_scalable_targets(**TARGET_PARAMS, ResourceIds=["cluster:shop"])[
        "ScalableTargets"
    ]
    assert (shown["MinCapacity"], shown["MaxCapacity"]) == (1, 2)
    assert [name for name, on in shown["SuspendedState"].items() if on] == ["DynamicScalingInSuspended"]
    nobody = client.describe_scalable_targets(ServiceNamespace="rds", ResourceIds=["cluster:other"])
    assert nobody["ScalableTargets"] == []
    client.deregister_scalable_target(**scalable_target("shop"))
    assert client.describe_scalable_targets(ServiceNamespace="rds")["ScalableTargets"] == []
    assert expect_client_error(client.deregister_scalable_target, **scalable_target("shop")) == (
        "ObjectNotFoundException",
        "No scalable target registered for service namespace: rds, resource ID: cluster:shop, "
        "scalable dimension: rds:cluster:ReadReplicaCount",
    )


def test_what_is_wrong_with_a_target(client: Any) -> None:
    register = client.register_scalable_target
    both = {"MinCapacity": 0, "MaxCapacity": 15}
    assert expect_client_error(register, **scalable_target("shop"), MinCapacity=1)[0] == "ValidationException"
    for wrong in ({"MinCapacity": -1}, {"MaxCapacity": 16}, {"MinCapacity": 3, "MaxCapacity": 2}):
        assert (
            expect_client_error(register, **scalable_target("shop"), **{**both, **wrong})[0]
            == "ValidationException"
        )
    assert "does not exist" in expect_client_error(register, **scalable_target("nosuch"), **both)[1]
    odd = {**scalable_target("shop"), "ResourceId": "shop"}
    assert (
        "Unsupported service namespace, resource type or scalable dimension"
        in expect_client_error(register, **odd, **both)[1]
    )
    odd = {**scalable_target("shop"), "ScalableDimension": "ecs:service:DesiredCount"}
    assert expect_client_error(register, **odd, **both)[0] == "ValidationException"
    odd = {**scalable_target("shop"), "ServiceNamespace": "nonsense"}
    assert "enum value set" in expect_client_error(register, **odd, **both)[1]
    assert expect_client_error(client.describe_scalable_targets, **TARGET_PARAMS)[0] == "ValidationException"
    for service in ("ecs", "dynamodb"):
        other, message = expect_client_error(client.describe_scalable_targets, ServiceNamespace=service)
        assert other == "NotImplemented" and service in message
    scheduled = {"ScheduledActionName": "night", "Schedule": "rate(1 day)"}
    assert expect_client_error(client.put_scheduled_action, **scalable_target("shop"), **scheduled) == (
        "NotImplemented",
        "The operation PutScheduledAction is not implemented by this local Aurora region.",
    )


def test_a_policy_has_two_alarms_and_can_be_changed(client: Any, region: FakeScalingRegion) -> None:
    put = client.put_scaling_policy
    assert (
        expect_client_error(put, PolicyName="p", **scalable_target("shop"), **tracking_policy(50))[0]
        == "ObjectNotFoundException"
    )
    client.register_scalable_target(**scalable_target("shop"), MinCapacity=1, MaxCapacity=4)
    made = put(PolicyName="p", **scalable_target("shop"), **tracking_policy(50, "CPUUtilization"))
    assert re.fullmatch(
        r"arn:aws:autoscaling:us-west-2:123456789012:scalingPolicy:[\w-]{36}:resource/rds/cluster:shop:policyName/p",
        made["PolicyARN"],
    )
    high, low = (alarm["AlarmName"] for alarm in made["Alarms"])
    assert re.fullmatch(r"TargetTracking-cluster:shop-AlarmHigh-[\w-]{36}", high)
    assert re.fullmatch(r"TargetTracking-cluster:shop-AlarmLow-[\w-]{36}", low)
    sixty = tracking_policy(
        60, "CPUUtilization", ScaleInCooldown=0, ScaleOutCooldown=300, DisableScaleIn=True
    )
    changed = put(PolicyName="p", **scalable_target("shop"), **sixty)
    assert changed == {**changed, "PolicyARN": made["PolicyARN"], "Alarms": made["Alarms"]}
    (shown,) = client.describe_scaling_policies(**scalable_target("shop"), PolicyNames=["p"])[
        "ScalingPolicies"
    ]
    assert shown == {**shown, **sixty}
    assert shown["Alarms"] == made["Alarms"]
    unchanged = put(PolicyName="p", **scalable_target("shop"))
    assert unchanged["Alarms"] == made["Alarms"]
    # Another metric is another pair of alarms.
    other = put(PolicyName="p", **scalable_target("shop"), **tracking_policy(60))
    assert other["PolicyARN"] == made["PolicyARN"] and other["Alarms"] != made["Alarms"]
    put(PolicyName="q", **scalable_target("shop"), **tracking_policy(60, "CPUUtilization"))
    assert (
        "Only one TargetTrackingScaling policy"
        in expect_client_error(put, PolicyName="r", **scalable_target("shop"), **tracking_policy(9))[1]
    )
    client.delete_scaling_policy(PolicyName="p", **scalable_target("shop"))
    gone, message = expect_client_error(
        client.delete_scaling_policy, PolicyName="p", **scalable_target("shop")
    )
    assert gone == "ObjectNotFoundException" and message.endswith("policy name: p")
    client.deregister_scalable_target(**scalable_target("shop"))
    assert client.describe_scaling_policies(ServiceNamespace="rds")["ScalingPolicies"] == []
    assert region.store.all("ScalingPolicy") == []


def test_what_is_wrong_with_a_policy(client: Any) -> None:
    client.register_scalable_target(**scalable_target("shop"), MinCapacity=1, MaxCapacity=4)

    def refused(**asked: Any) -> str:
        return expect_client_error(
            client.put_scaling_policy, PolicyName="p", **scalable_target("shop"), **asked
        )[0]

    right = tracking_policy(50)
    configuration = right["TargetTrackingScalingPolicyConfiguration"]
    key = "TargetTrackingScalingPolicyConfiguration"
    custom = {
        "MetricName": "AuroraReplicaLag",
        "Namespace": "AWS/RDS",
        "Statistic": "Average",
        "Dimensions": [{"Name": "DBClusterIdentifier", "Value": "shop"}, {"Name": "Role", "Value": "READER"}],
    }
    assert refused(**{key: configuration}) == "ValidationException"
    assert refused(PolicyType="TargetTrackingScaling") == "ValidationException"
    assert refused(PolicyType="PredictiveScaling") == "ValidationException"
    assert refused(PolicyType="StepScaling", StepScalingPolicyConfiguration={}) == "NotImplemented"
    for wrong in (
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
        assert refused(**{**right, key: {**configuration, **wrong}}) == "ValidationException", wrong
    alone = {"TargetValue": 50}
    assert refused(**{**right, key: alone}) == "ValidationException"
    partly = {name: value for name, value in custom.items() if name != "Statistic"}
    assert (
        refused(**{**right, key: {**alone, "CustomizedMetricSpecification": partly}}) == "ValidationException"
    )
    for elsewhere in ({"Namespace": "Mine"}, {"Dimensions": []}):
        given = {**alone, "CustomizedMetricSpecification": {**custom, **elsewhere}}
        assert refused(**{**right, key: given}) == "NotImplemented"
    assert (
        refused(**{**right, key: {**alone, "CustomizedMetricSpecification": {"Metrics": []}}})
        == "NotImplemented"
    )
    right[key] = {**alone, "CustomizedMetricSpecification": custom}
    assert client.put_scaling_policy(PolicyName="p", **scalable_target("shop"), **right)["Alarms"]


def test_tags(client: Any) -> None:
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
    nowhere = arn[:-1] + "-"
    assert (
        expect_client_error(client.list_tags_for_resource, ResourceARN=nowhere)[0]
        == "ResourceNotFoundException"
    )
    assert (
        expect_client_error(client.register_scalable_target, **scalable_target("shop"), Tags={"c": ""})[0]
        == "ValidationException"
    )


def test_policies_come_in_pages_and_have_a_limit(client: Any) -> None:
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
    found = [
        item["PolicyName"]
        for page in client.get_paginator("describe_scaling_policies").paginate(
            ServiceNamespace="rds", PaginationConfig={"PageSize": 7}
        )
        for item in page["ScalingPolicies"]
    ]
    assert found == [f"p{number:02}" for number in range(50)]
    describe = client.describe_scaling_policies
    assert expect_client_error(describe, ServiceNamespace="rds", MaxResults=11)[0] == "ValidationException"
    assert (
        expect_client_error(describe, ServiceNamespace="rds", NextToken="x")[0] == "InvalidNextTokenException"
    )


def test_whatever_fits_the_model_gets_an_answer(client: Any, region: FakeScalingRegion) -> None:
    """Any input that the API's model allows is carried out or refused, and the thread can live with what is left."""
    rng = seeded_random()
    model = service_model("application-autoscaling")
    answers = set()
    client.register_scalable_target(**scalable_target("shop"), MinCapacity=0, MaxCapacity=15)
    for _ in range(300):
        name = rng.choice([each for each in model.operation_names if "Scheduled" not in each])
        shape: Any = model.operation_model(name).input_shape
        given = random_value(shape, rng)
        optional = [each for each in given if each not in shape.required_members]
        for each in rng.sample(optional, rng.randint(0, len(optional))):
            del given[each]
        given |= {
            key: value
            for key, value in scalable_target("shop").items()
            if key in given and rng.random() < 0.9
        }
        if "PolicyType" in given:
            given["PolicyType"] = "TargetTrackingScaling"
        try:
            getattr(client, xform_name(name))(**given)
            answers.add("done")
        except ClientError as error:
            answers.add(error.response["Error"]["Code"])
        region.reader_scaling.reconcile()
    assert "InternalFailure" not in answers and {"done", "ValidationException"} <= answers, answers

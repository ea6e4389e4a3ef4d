"""Tests what the permission check asks IAM's simulator, and how it probes without one."""

import re

import pytest
from botocore.exceptions import ClientError

from aurora_lab.course.real_aws.permissions import AccessReport, Principal, check_access, required_actions
from support.fakes.aws import FakeAws, aws_error

USER = "arn:aws-cn:iam::123456789012:user/ann"
SESSION = "arn:aws-cn:sts::123456789012:assumed-role/learner/ann"
ACTIONS = required_actions("14", express=True) + required_actions("02")[-3:]
RANDOM_ID = re.compile(r"[0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def check(aws: FakeAws, arn: str = USER) -> AccessReport:
    principal = Principal(arn, "123456789012", "cn-north-1")
    return check_access(aws.client, principal, ACTIONS, "shop", {"lesson": "14"})


@pytest.fixture
def aws() -> FakeAws:
    aws = FakeAws()
    aws.answers["simulate_principal_policy"] = {"EvaluationResults": []}
    return aws


def test_each_action_is_simulated_on_its_kind_of_resource(aws, assert_expected) -> None:
    assert check(aws) == AccessReport()
    lines = [f"{params['ResourceArns']}: {params['ActionNames']}" for _, params in aws.calls]
    lines += map(str, aws.calls[0][1]["ContextEntries"])
    assert_expected(RANDOM_ID.sub("ID", "\n".join(lines)))


@pytest.mark.parametrize(
    ("response", "source"),
    [
        ({"Role": {"Arn": "arn:aws-cn:iam::123456789012:role/team/learner"}}, "role/team/learner"),
        (aws_error("AccessDenied"), "role/learner"),
    ],
)
def test_session_is_simulated_as_its_role(aws, response, source: str) -> None:
    aws.answers["get_role"] = response
    check(aws, SESSION)
    assert aws.calls[0] == ("get_role", {"RoleName": "learner"})
    assert aws.calls[1][1]["PolicySourceArn"] == f"arn:aws-cn:iam::123456789012:{source}"


def test_root_user_is_not_checked(aws) -> None:
    assert (check(aws, "arn:aws:iam::123456789012:root"), aws.calls) == (AccessReport(), [])


@pytest.mark.parametrize("operation", ["get_role", "simulate_principal_policy"])
def test_unexpected_error_is_not_taken_for_a_denial(aws, operation: str) -> None:
    aws.answers |= {"get_role": aws_error("AccessDenied"), operation: aws_error("Throttling")}
    with pytest.raises(ClientError, match="Throttling"):
        check(aws, SESSION)


@pytest.mark.parametrize("code", ["AccessDenied", "NoSuchEntity", "InvalidInput"])
def test_without_the_simulator_only_harmless_calls_are_tried(aws, assert_expected, code: str) -> None:
    aws.answers |= {
        "simulate_principal_policy": aws_error(code),
        "rotate_secret": aws_error("AccessDeniedException"),
        "describe_availability_zones": aws_error("UnauthorizedOperation"),
        "describe_key": aws_error("NotFoundException"),
        "get_secret_value": aws_error("ResourceNotFoundException"),
    }
    aws.expect("describe_db_clusters", "describe_db_instances", "describe_events", "execute_statement")
    report = check(aws)
    assert report.denied == {"secretsmanager:RotateSecret", "ec2:DescribeAvailabilityZones"}
    probes = sorted(f"{operation} {params}" for operation, params in aws.calls[1:])
    assert_expected(RANDOM_ID.sub("ID", "\n".join([*probes, f"Unverified: {sorted(report.unverified)}"])))

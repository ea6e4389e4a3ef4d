"""Settings that differ from their defaults are read back as they were set, after a restart."""

import json

import pytest

from support.fakes.served_region import RestartableRegion

pytestmark = pytest.mark.extended

POLICY = json.dumps(
    {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}
)
ARN = "arn:aws:iam::123456789012"


def assert_has(resource: dict[str, object], **expected: object) -> None:
    assert {name: resource.get(name) for name in expected} == expected


def test_iam(restartable: RestartableRegion) -> None:
    iam = restartable.client("iam")
    described = {"Path": "/shop/", "Description": "of the shop"}
    policy = iam.create_policy(PolicyName="files", PolicyDocument=POLICY, **described)["Policy"]["Arn"]
    role = {"RoleName": "web", "MaxSessionDuration": 7200, **described}
    iam.create_role(**role, AssumeRolePolicyDocument=POLICY, PermissionsBoundary=policy)
    iam.create_instance_profile(InstanceProfileName="web", Path="/shop/")
    iam.create_group(GroupName="staff", Path="/shop/")
    iam.create_user(UserName="app", Path="/shop/")
    iam.put_user_policy(UserName="app", PolicyName="inline", PolicyDocument=POLICY)
    iam.create_login_profile(UserName="app", Password="correct-horse-9")
    iam.update_login_profile(UserName="app", Password="correct-horse-10", PasswordResetRequired=True)
    old, new = (iam.create_access_key(UserName="app")["AccessKey"]["AccessKeyId"] for _ in range(2))
    iam.update_access_key(UserName="app", AccessKeyId=old, Status="Inactive")

    restartable.restart()

    iam = restartable.client("iam")
    keys = iam.list_access_keys(UserName="app")["AccessKeyMetadata"]
    assert {key["AccessKeyId"]: key["Status"] for key in keys} == {old: "Inactive", new: "Active"}
    assert_has(iam.get_policy(PolicyArn=policy)["Policy"], **described)
    stored_role = iam.get_role(RoleName="web")["Role"]
    assert_has(stored_role, **role, AssumeRolePolicyDocument=json.loads(POLICY))
    assert stored_role["PermissionsBoundary"]["PermissionsBoundaryArn"] == policy
    assert iam.get_instance_profile(InstanceProfileName="web")["InstanceProfile"]["Path"] == "/shop/"
    assert iam.get_group(GroupName="staff")["Group"]["Arn"] == f"{ARN}:group/shop/staff"
    assert iam.get_user(UserName="app")["User"]["Arn"] == f"{ARN}:user/shop/app"
    assert iam.list_user_policies(UserName="app")["PolicyNames"] == ["inline"]
    assert iam.get_login_profile(UserName="app")["LoginProfile"]["PasswordResetRequired"] is True


def test_kms_and_logs(restartable: RestartableRegion) -> None:
    kms = restartable.client("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    grant = {
        "Name": "backups",
        "GranteePrincipal": f"{ARN}:role/web",
        "RetiringPrincipal": f"{ARN}:role/admin",
        "Operations": ["Encrypt", "Decrypt"],
        "Constraints": {"EncryptionContextEquals": {"team": "shop"}},
    }
    kms.create_grant(KeyId=key, **grant)
    restartable.client("logs").create_log_group(logGroupName="/shop", kmsKeyId=key)
    kms.disable_key(KeyId=key)

    restartable.restart()

    kms = restartable.client("kms")
    assert_has(kms.list_grants(KeyId=key)["Grants"][0], **grant)
    assert_has(kms.describe_key(KeyId=key)["KeyMetadata"], Enabled=False, KeyState="Disabled")
    assert restartable.client("logs").describe_log_groups()["logGroups"][0]["kmsKeyId"] == key


def test_eventbridge(restartable: RestartableRegion) -> None:
    events = restartable.client("events")
    bus = {
        "Name": "shop",
        "Description": "of the shop",
        "KmsKeyIdentifier": "alias/shop",
        "DeadLetterConfig": {"Arn": "arn:aws:sqs:us-west-2:123456789012:lost"},
    }
    events.create_event_bus(**bus)
    rule = {
        "Name": "failovers",
        "EventBusName": "shop",
        "Description": "pages somebody",
        "RoleArn": f"{ARN}:role/web",
        "State": "DISABLED",
        "EventPattern": json.dumps({"source": ["aws.rds"]}),
    }
    events.put_rule(**rule)

    restartable.restart()

    events = restartable.client("events")
    assert_has(events.describe_event_bus(Name="shop"), **bus)
    assert_has(events.describe_rule(Name="failovers", EventBusName="shop"), **rule)

"""Tests that roles, policies, users and groups survive a restart."""

import json
from typing import Any

import pytest

from support.fakes.served_region import RestartableRegion

POLICY = json.dumps(
    {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}
)
MONITORING = "arn:aws:iam::aws:policy/service-role/AmazonRDSEnhancedMonitoringRole"
TAGS = [{"Key": "team", "Value": "shop"}]


@pytest.mark.extended
def test_identities_keep_their_ids_and_policies(restartable: RestartableRegion) -> None:
    iam = restartable.client("iam", "eu-west-1")
    policy = iam.create_policy(PolicyName="files", Path="/shop/", PolicyDocument=POLICY, Tags=TAGS)["Policy"][
        "Arn"
    ]
    iam.create_policy_version(PolicyArn=policy, PolicyDocument=POLICY, SetAsDefault=True)
    for name in ("web", "gone"):
        iam.create_role(RoleName=name, AssumeRolePolicyDocument="{}", Description="shop")
    iam.delete_role(RoleName="gone")
    iam.tag_role(RoleName="web", Tags=TAGS)
    iam.put_role_policy(RoleName="web", PolicyName="inline", PolicyDocument=POLICY)
    for arn in (policy, MONITORING):
        iam.attach_role_policy(RoleName="web", PolicyArn=arn)
    iam.create_instance_profile(InstanceProfileName="web", Tags=TAGS)
    iam.add_role_to_instance_profile(InstanceProfileName="web", RoleName="web")
    iam.create_user(UserName="old")
    iam.create_group(GroupName="staff")
    iam.add_user_to_group(GroupName="staff", UserName="old")
    iam.attach_group_policy(GroupName="staff", PolicyArn=policy)
    iam.update_user(UserName="old", NewUserName="app")
    iam.tag_user(UserName="app", Tags=TAGS)
    iam.create_access_key(UserName="app")

    def describe() -> list[Any]:
        iam = restartable.client("iam")
        return [
            iam.list_roles(),
            iam.get_role(RoleName="web"),
            iam.get_role_policy(RoleName="web", PolicyName="inline"),
            iam.list_attached_role_policies(RoleName="web"),
            iam.get_policy(PolicyArn=policy),
            iam.list_policy_versions(PolicyArn=policy),
            iam.list_instance_profiles(),
            iam.get_user(UserName="app"),
            iam.list_access_keys(UserName="app"),
            iam.get_group(GroupName="staff"),
        ]

    restartable.assert_survives_restart(describe)
    version = restartable.client("iam").create_policy_version(PolicyArn=policy, PolicyDocument=POLICY)
    assert version["PolicyVersion"]["VersionId"] == "v3"

"""Stores IAM's policies, roles, instance profiles, users and groups. They belong to the lab's first Region."""

from typing import Any, Final

from moto.iam import models

from aurora_lab.emulator.controlplane.moto.managed_policies import get_attached_policy
from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    dump_tags,
    dump_time,
    load_tags,
    load_time,
    read_fields,
    write_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.other_resources import with_other_resources
from aurora_lab.emulator.controlplane.moto.persistence.records import Persister, RecordPersister, RecordType
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

POLICY_FIELDS: Final = {
    "PolicyId": "id",
    "PolicyName": "name",
    "Path": "path",
    "Description": "description",
    "DefaultVersionId": "default_version_id",
    "NextVersionNumber": "next_version_num",
}
ROLE_FIELDS: Final = {
    "RoleId": "id",
    "RoleName": "name",
    "Path": "path",
    "Description": "description",
    "AssumeRolePolicyDocument": "assume_role_policy_document",
    "MaxSessionDuration": "max_session_duration",
    "PermissionsBoundary": "permissions_boundary_arn",
    "LinkedService": "_linked_service",
}
PROFILE_FIELDS: Final = {"InstanceProfileId": "id", "InstanceProfileName": "name", "Path": "path"}
USER_FIELDS: Final = {
    "UserId": "id",
    "UserName": "name",
    "Path": "path",
    "Password": "password",
    "PasswordResetRequired": "password_reset_required",
}
ACCESS_KEY_FIELDS: Final = {
    "AccessKeyId": "access_key_id",
    "SecretAccessKey": "secret_access_key",
    "Status": "status",
}
GROUP_FIELDS: Final = {"GroupId": "id", "GroupName": "name", "Path": "path"}


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    return RecordPersister(region.regions.first, backend, RECORD_TYPES)


def _collect_policies(backend: Any) -> dict[str, Any]:
    return {arn: policy for arn, policy in backend.managed_policies.items() if ":iam::aws:" not in arn}


def _dump_policy(_backend: Any, policy: Any) -> Document:
    return {
        "Arn": policy.arn,
        **read_fields(policy, POLICY_FIELDS),
        "CreateDate": dump_time(policy.create_date),
        "UpdateDate": dump_time(policy.update_date),
        "Versions": [
            {
                "VersionId": item.version_id,
                "Document": item.document,
                "CreateDate": dump_time(item.create_date),
            }
            for item in policy.versions
        ],
        "Tags": dump_tags(policy.tags.values()),
    }


def _load_policy(backend: Any, record: Document) -> None:
    policy: Any = models.ManagedPolicy(record["PolicyName"], backend.account_id, backend.region_name)
    write_fields(policy, record, POLICY_FIELDS)
    policy.create_date = load_time(record["CreateDate"])
    policy.update_date = load_time(record["UpdateDate"])
    policy.versions = [
        models.PolicyVersion(
            policy.arn,
            item["Document"],
            item["VersionId"] == policy.default_version_id,
            item["VersionId"],
            load_time(item["CreateDate"]),
        )
        for item in record["Versions"]
    ]
    policy.tags = {tag["Key"]: tag for tag in load_tags(record["Tags"])}
    backend.managed_policies[policy.arn] = policy


def _dump_identity(identity: Any) -> Document:
    """Return the fields that roles, users and groups have in common."""
    return {
        "CreateDate": dump_time(identity.create_date),
        "InlinePolicies": identity.policies,
        "AttachedPolicies": list(identity.managed_policies),
    }


def _load_identity(backend: Any, identity: Any, record: Document) -> None:
    identity.create_date = load_time(record["CreateDate"])
    identity.policies = record["InlinePolicies"]
    for arn in record["AttachedPolicies"]:
        get_attached_policy(backend, arn).attach_to(identity)


def _dump_role(_backend: Any, role: Any) -> Document:
    return {**read_fields(role, ROLE_FIELDS), **_dump_identity(role), "Tags": dump_tags(role.tags)}


def _load_role(backend: Any, record: Document) -> None:
    tags: Any = load_tags(record["Tags"])
    role = models.Role(backend.account_id, backend.partition, "", "", "", "", None, "", tags, "")
    write_fields(role, record, ROLE_FIELDS)
    _load_identity(backend, role, record)
    backend.roles[role.id] = role


def _dump_profile(_backend: Any, profile: Any) -> Document:
    return {
        **read_fields(profile, PROFILE_FIELDS),
        "CreateDate": dump_time(profile.create_date),
        "RoleIds": [role.id for role in profile.roles],
        "Tags": dump_tags(profile.tags),
    }


def _load_profile(backend: Any, record: Document) -> None:
    roles = [backend.roles[role_id] for role_id in record["RoleIds"]]
    profile = models.InstanceProfile(
        backend.account_id, backend.region_name, "", "", "", roles, load_tags(record["Tags"])
    )
    write_fields(profile, record, PROFILE_FIELDS)
    profile.create_date = load_time(record["CreateDate"])
    backend.instance_profiles[profile.name] = profile


def _dump_user(backend: Any, user: Any) -> Document:
    return {
        **read_fields(user, USER_FIELDS),
        **_dump_identity(user),
        "AccessKeys": [
            {**read_fields(key, ACCESS_KEY_FIELDS), "CreateDate": dump_time(key.create_date)}
            for key in user.access_keys
        ],
        "Tags": backend.tagger.get_tag_dict_for_resource(user.arn),
    }


def _load_user(backend: Any, record: Document) -> None:
    user = models.User(backend.account_id, backend.region_name, record["UserName"])
    write_fields(user, record, USER_FIELDS)
    _load_identity(backend, user, record)
    for item in record["AccessKeys"]:
        key = user.create_access_key(prefix="AKIA")
        write_fields(key, item, ACCESS_KEY_FIELDS)
        key.create_date = load_time(item["CreateDate"])
        backend.access_keys[key.access_key_id] = key
    backend.tagger.tags[user.arn] = record["Tags"]
    backend.users[user.name] = user


def _dump_group(backend: Any, group: Any) -> Document:
    return {
        **read_fields(group, GROUP_FIELDS),
        **_dump_identity(group),
        # moto leaves a deleted user in its groups.
        "UserNames": [user.name for user in group.users if user.name in backend.users],
    }


def _load_group(backend: Any, record: Document) -> None:
    group = models.Group(backend.account_id, backend.region_name, record["GroupName"])
    write_fields(group, record, GROUP_FIELDS)
    group.users = [backend.users[name] for name in record["UserNames"]]
    _load_identity(backend, group, record)
    backend.groups[group.name] = group


RECORD_TYPES: Final = with_other_resources(
    (
        RecordType(Kind("iam:Policy"), ("Arn",), _collect_policies, _dump_policy, _load_policy),
        RecordType(
            Kind("iam:Role"),
            ("RoleId", "RoleName"),
            lambda iam: iam.roles,
            _dump_role,
            _load_role,
            unique_name="RoleName",
        ),
        RecordType(
            Kind("iam:InstanceProfile"),
            ("InstanceProfileName",),
            lambda iam: iam.instance_profiles,
            _dump_profile,
            _load_profile,
        ),
        RecordType(
            Kind("iam:User"), ("UserName", "AccessKeyId"), lambda iam: iam.users, _dump_user, _load_user
        ),
        RecordType(
            Kind("iam:Group"), ("GroupName", "UserNames"), lambda iam: iam.groups, _dump_group, _load_group
        ),
    ),
    Kind("iam:Other"),
    "account_aliases account_password_policy certificates open_id_providers saml_providers virtual_mfa_devices",
)

"""Adds AWS managed policies to moto's IAM when a request first needs them.

moto can load its whole catalog at the start, but that is more than 1,000 policies, and most regions use one or none.
"""

import json
import re
from typing import Any

from moto.iam.aws_managed_policies import aws_managed_policies_data
from moto.iam.models import AWSManagedPolicy

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.moto.patches import with_validation
from aurora_lab.emulator.controlplane.store import Document

ARN_PREFIX = "arn:aws:iam::aws:policy"
READING_METHODS = ("get_policy", "attach_role_policy", "attach_user_policy", "attach_group_policy")
CHANGING_METHODS = (
    "create_policy_version",
    "delete_policy",
    "delete_policy_version",
    "set_default_policy_version",
    "tag_policy",
    "untag_policy",
)


def patch_iam(backend: Any) -> None:
    """Make IAM find AWS managed policies, and refuse to change them."""

    def load_named(params: Document) -> None:
        _load_policy(backend, params["policy_arn"] or "")

    def refuse_change(params: Document) -> None:
        if (params["policy_arn"] or "").startswith(ARN_PREFIX):
            raise AwsError("AccessDenied", "You can't change a policy that AWS manages.", 403)

    def load_for_list(params: Document) -> None:
        if params.get("scope") != "Local" and not params.get("only_attached"):
            _load_catalog(backend)

    hooks = {
        **dict.fromkeys(READING_METHODS, load_named),
        **dict.fromkeys(CHANGING_METHODS, refuse_change),
        "list_policies": load_for_list,
    }
    for name, hook in hooks.items():
        setattr(backend, name, with_validation(hook, getattr(backend, name)))


def get_attached_policy(backend: Any, arn: str) -> Any:
    """Return a policy that a stored role, user or group has attached.

    If an AWS managed policy is missing from this version of moto's catalog, it is added without statements.
    """
    _load_policy(backend, arn)
    if arn.startswith(ARN_PREFIX) and arn not in backend.managed_policies:
        path, _, name = arn.removeprefix(ARN_PREFIX).rpartition("/")
        document = json.dumps({"Version": "2012-10-17", "Statement": []})
        _add(
            backend,
            AWSManagedPolicy(
                name, backend.account_id, backend.region_name, document=document, path=f"{path}/"
            ),
        )
    return backend.managed_policies[arn]


def _load_policy(backend: Any, arn: str) -> None:
    if not arn.startswith(ARN_PREFIX) or arn in backend.managed_policies:
        return
    name = arn.rpartition("/")[2]
    # Parse only this entry, because the catalog is 5 MB of JSON.
    for match in re.finditer(rf'"{re.escape(name)}"\s*:\s*(?=\{{)', aws_managed_policies_data):
        entry, _ = json.JSONDecoder().raw_decode(aws_managed_policies_data, match.end())
        if "DefaultVersionId" in entry:
            _add(backend, AWSManagedPolicy.from_data(name, backend.account_id, backend.region_name, entry))


def _load_catalog(backend: Any) -> None:
    if "has_catalog" not in vars(backend):
        for name, entry in json.loads(aws_managed_policies_data).items():
            _add(backend, AWSManagedPolicy.from_data(name, backend.account_id, backend.region_name, entry))
        backend.has_catalog = True


def _add(backend: Any, policy: Any) -> None:
    if backend.managed_policies.setdefault(policy.arn, policy) is policy:
        backend.aws_managed_policies.append(policy)

"""Makes the keys behind `alias/aws/…` AWS managed keys: users can use and describe them, but not change them.

moto creates an ordinary key with a random id for such an alias, although it lists the alias with a fixed id.
"""

import functools
from collections.abc import Callable
from typing import Any

lazy from moto.kms import models
lazy from moto.kms.exceptions import AccessDeniedException
lazy from moto.kms.utils import RESERVED_ALIASE_TARGET_KEY_IDS

from aurora_lab.emulator.controlplane.state.kms_keys import AWS_MANAGED_KEY_IDS

DENIED_ACTIONS = (
    "cancel_key_deletion",
    "delete_alias",
    "disable_key",
    "disable_key_rotation",
    "enable_key",
    "enable_key_rotation",
    "put_key_policy",
    "rotate_key_on_demand",
    "schedule_key_deletion",
    "tag_resource",
    "untag_resource",
    "update_key_description",
    "create_alias",
    "update_alias",
)
"""The backend's methods that change a key. The first argument of each names the key."""


def patch_aws_managed_keys(backend: Any) -> None:
    """Create each AWS managed key at its first use, under its fixed id, and deny changes to it."""
    ids_by_alias = RESERVED_ALIASE_TARGET_KEY_IDS | AWS_MANAGED_KEY_IDS
    aliases_by_id = {key_id: alias for alias, key_id in ids_by_alias.items()}
    original_get_key_id = backend.get_key_id

    def ensure_key(alias: str) -> str:
        key_id = ids_by_alias[alias]
        if key_id not in backend.keys:
            description = (
                f"Default key that protects my {alias.rpartition('/')[2]} data when no other key is defined"
            )
            account = backend.account_id
            region = backend.region_name
            key = models.Key(None, "ENCRYPT_DECRYPT", "SYMMETRIC_DEFAULT", description, account, region)
            key.arn = key.arn.replace(key.id, key_id)
            key.id = key_id
            key.key_manager = "AWS"
            key.key_rotation_status = True
            key.aliases[alias] = models.Alias(account, region, alias, key)
            backend.keys[key_id] = key
        return str(key_id)

    def get_key_id(name: str) -> str:
        key_id = str(original_get_key_id(name))
        return ensure_key(aliases_by_id[key_id]) if key_id in aliases_by_id else key_id

    def deny_for_managed_keys(method: Callable[..., Any], action: str) -> Callable[..., Any]:
        @functools.wraps(method)
        def guarded(*args: Any, **kwargs: Any) -> Any:
            name = (*args, *kwargs.values())[0]
            if name in ids_by_alias or get_key_id(name) in aliases_by_id:
                raise AccessDeniedException(
                    f"You are not authorized to perform: kms:{action} on resource: {name} because it is an AWS "
                    "managed key. For a key that you control, use CreateKey."
                )
            return method(*args, **kwargs)

        return guarded

    backend._generate_default_keys = ensure_key
    backend.get_key_id = get_key_id
    for name in DENIED_ACTIONS:
        setattr(backend, name, deny_for_managed_keys(getattr(backend, name), name.title().replace("_", "")))

"""The state of the KMS keys that clusters are encrypted with.

KMS is moto's (see `moto/mount.py`). Nothing here imports moto: if nobody has used KMS, there is no key to
find. Nor is moto's lock taken, so callers may hold any other: each lookup copies a dictionary in one step.

moto forgets its keys when the region stops. So an unknown key says nothing about a cluster that was made with
it; only a new cluster or snapshot cannot have such a key.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.resources.documents import Encrypted
from aurora_lab.emulator.controlplane.state.region_state import RegionState

AWS_MANAGED = "alias/aws/rds"
"""The key that AWS manages for RDS. Nobody can disable or delete it."""
ENABLED = "Enabled"


@dataclass(frozen=True, slots=True)
class Key:
    """A key in its present state."""

    arn: str
    state: str
    """As `Enabled`, `Disabled` or `PendingDeletion`."""


def find_key(region: RegionState, name: str) -> Key | None:
    """A key by its id, its ARN, an alias or an alias's ARN; None if KMS in this Region has no such key."""
    own = f"arn:aws:kms:{region.name}:{region.account}:"
    plain = name.removeprefix(own).removeprefix("key/")
    if plain == AWS_MANAGED:
        return Key(f"{own}{AWS_MANAGED}", ENABLED)
    keys = _keys(region)
    found = keys.get(plain) or next((key for key in keys.values() if plain in key.aliases), None)
    return None if found is None else Key(found.arn, found.key_state)


def has_lost_key(region: RegionState, document: Encrypted) -> bool:
    """Whether a cluster, snapshot or backup has a key that KMS knows, but that cannot be used now."""
    key = find_key(region, document["KmsKeyId"]) if document.get("KmsKeyId") else None
    return key is not None and key.state != ENABLED


def _keys(region: RegionState) -> Mapping[str, Any]:
    backends = getattr(sys.modules.get("moto.kms.models"), "kms_backends", {})
    # `get` and not `[]`, because moto would create a missing backend.
    backend = backends.get(region.account, {}).get(region.name)
    return {} if backend is None else dict(backend.keys)


# The KMS keys that a cluster or a snapshot can be encrypted with (FACTS 11.13, 11.16).


def name_key(region: RegionState, asked: Any) -> None:
    """Replace the name of the requested key by its ARN. Raises KMSKeyNotAccessibleFault."""
    name = asked.get("KmsKeyId")
    if not name:
        return
    key = find_key(region, name)
    if key is None or key.state != ENABLED:
        raise _not_accessible(f"The specified KMS key [{name}]")
    asked["KmsKeyId"] = key.arn


def require_key(region: RegionState, source: Encrypted) -> None:
    """Check that a cluster's, snapshot's or backup's key can be used. Raises KMSKeyNotAccessibleFault."""
    if has_lost_key(region, source):
        raise _not_accessible(f"The KMS key [{source['KmsKeyId']}]")


def _not_accessible(key: str) -> AwsError:
    return aws_error(
        "KMSKeyNotAccessibleFault",
        f"{key} does not exist, is not enabled or you do not have permissions to access it.",
    )

"""Looks up and validates the KMS keys that encrypt clusters and snapshots (FACTS 11.13, 11.16).

It reads the records that `moto/persistence/kms.py` stores, so it needs neither moto nor its lock.

An unknown key doesn't affect an existing cluster, and is rejected only for a new cluster or snapshot.
"""

from dataclasses import dataclass
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.schema.documents import EncryptableDocument
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

KMS_KEY: Final = Kind[Document]("kms:Key")

AWS_MANAGED_KEY = "alias/aws/rds"
"""The alias of the key that AWS manages for RDS. It can't be disabled or deleted."""
AWS_MANAGED_SECRETS_KEY = "alias/aws/secretsmanager"
AWS_MANAGED_KEY_IDS = {
    AWS_MANAGED_KEY: "f5f30938-abed-41a2-a0f6-5482d02a2489",
    AWS_MANAGED_SECRETS_KEY: "fee5173a-3972-428e-ae73-cd4c2a371222",
}
"""The ids that moto's ListAliases reports. They are fixed, so RDS knows the keys' ARNs without loading KMS."""
ENABLED = "Enabled"


@dataclass(frozen=True, slots=True)
class KmsKey:
    arn: str
    state: str
    """For example `Enabled`, `Disabled` or `PendingDeletion`."""
    is_symmetric: bool = True
    """RDS and Secrets Manager can only use symmetric encryption keys."""


def default_kms_key_arn(region: RegionState, alias: str = AWS_MANAGED_KEY) -> str:
    """Return the ARN of an AWS managed key, by default the one for RDS."""
    return f"arn:aws:kms:{region.name}:{region.account}:key/{AWS_MANAGED_KEY_IDS[alias]}"


def is_aws_managed_key(arn: str) -> bool:
    """Return whether a stored ARN is that of an AWS managed key."""
    return arn.rpartition(":key/")[2] in AWS_MANAGED_KEY_IDS.values()


def find_kms_key(region: RegionState, name: str) -> KmsKey | None:
    """Return the key with this id, ARN, alias or alias ARN, or None if the Region has no such key."""
    arn_prefix = f"arn:aws:kms:{region.name}:{region.account}:"
    id_or_alias = name.removeprefix(arn_prefix).removeprefix("key/")
    for alias, key_id in AWS_MANAGED_KEY_IDS.items():
        if id_or_alias in (alias, key_id):
            return KmsKey(default_kms_key_arn(region, alias), ENABLED)
    keys = region.store.view(KMS_KEY)
    match = keys.get(id_or_alias) or next(
        (key for key in keys.values() if id_or_alias in key["Aliases"]), None
    )
    return (
        None
        if match is None
        else KmsKey(match["Arn"], match["KeyState"], match["KeySpec"] == "SYMMETRIC_DEFAULT")
    )


def has_inaccessible_key(region: RegionState, document: EncryptableDocument) -> bool:
    """Return whether a cluster, snapshot or backup has a key that exists in KMS but isn't enabled."""
    key = find_kms_key(region, document["KmsKeyId"]) if document.get("KmsKeyId") else None
    return key is not None and key.state != ENABLED


def resolve_kms_key_param(region: RegionState, params: Any, field: str = "KmsKeyId") -> None:
    """Replace the key in `params[field]`, if given, with its ARN. Raises KMSKeyNotAccessibleFault."""
    if name := params.get(field):
        params[field] = resolve_kms_key(region, name)


def resolve_kms_key(region: RegionState, name: str) -> str:
    """Return the ARN of a key that can encrypt a new resource. Raises KMSKeyNotAccessibleFault."""
    key = find_kms_key(region, name)
    if key is None or key.state != ENABLED:
        raise _key_not_accessible_error(f"The specified KMS key [{name}]")
    if not key.is_symmetric:
        raise aws_error(
            "KMSKeyNotAccessibleFault", f"The specified KMS key [{name}] is not a symmetric encryption key."
        )
    return key.arn


def require_accessible_key(region: RegionState, source: EncryptableDocument) -> None:
    """Raise KMSKeyNotAccessibleFault if the key of a cluster, snapshot or backup can't be used."""
    if has_inaccessible_key(region, source):
        raise _key_not_accessible_error(f"The KMS key [{source['KmsKeyId']}]")


def _key_not_accessible_error(subject: str) -> AwsError:
    return aws_error(
        "KMSKeyNotAccessibleFault",
        f"{subject} does not exist, is not enabled or you do not have permissions to access it.",
    )

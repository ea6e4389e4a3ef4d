"""Tests of finding KMS keys."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.state.kms_keys import (
    AWS_MANAGED_KEY,
    find_kms_key,
    has_inaccessible_key,
)
from support.fakes.served_region import ServedRegion, start_served_region


@pytest.fixture
def served(tmp_path: Path) -> Iterator[ServedRegion]:
    with start_served_region(tmp_path) as region:
        yield region


def test_key_is_found_by_id_arn_or_alias_only_in_its_region(served: ServedRegion) -> None:
    kms, region = served.boto_client("kms"), served.region
    other_region = region.regions.open("eu-west-1")
    assert other_region is not None
    metadata = kms.create_key()["KeyMetadata"]
    kms.create_alias(AliasName="alias/shop", TargetKeyId=metadata["KeyId"])
    prefix = f"arn:aws:kms:{region.name}:{region.account}:"
    for name in (metadata["KeyId"], metadata["Arn"], "alias/shop", f"{prefix}alias/shop"):
        key = find_kms_key(region, name)
        assert key is not None, name
        assert (key.arn, key.state) == (metadata["Arn"], "Enabled")
        assert find_kms_key(other_region, name) is None
    assert find_kms_key(region, "alias/none") is None
    assert find_kms_key(region, AWS_MANAGED_KEY) is not None


@pytest.mark.extended
def test_disabled_key_or_key_pending_deletion_is_inaccessible(served: ServedRegion) -> None:
    kms, region = served.boto_client("kms"), served.region
    disabled, pending_deletion, enabled = (kms.create_key()["KeyMetadata"]["KeyId"] for _ in range(3))
    kms.disable_key(KeyId=disabled)
    kms.schedule_key_deletion(KeyId=pending_deletion)
    inaccessible = [
        has_inaccessible_key(region, {"KmsKeyId": key}) for key in (disabled, pending_deletion, enabled)
    ]
    assert inaccessible == [True, True, False]
    assert not has_inaccessible_key(region, {"KmsKeyId": "unknown"})
    assert not has_inaccessible_key(region, {})

"""Tests of finding KMS keys. The lookup reads moto's internal state, which any moto release may change."""

from __future__ import annotations

from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import boto3
import pytest
from moto import mock_aws

from aurora_lab.emulator.controlplane.state.kms_keys import (
    AWS_MANAGED_KEY,
    find_kms_key,
    has_inaccessible_key,
)

REGION: Any = SimpleNamespace(name="us-west-2", account="123456789012")
OTHER_REGION: Any = SimpleNamespace(name="eu-west-1", account="123456789012")


@pytest.fixture
def kms() -> Iterator[Any]:
    with mock_aws():
        yield boto3.client("kms", REGION.name, aws_access_key_id="test", aws_secret_access_key="test")


def test_key_is_found_by_id_arn_or_alias_only_in_its_region(kms: Any) -> None:
    metadata = kms.create_key()["KeyMetadata"]
    kms.create_alias(AliasName="alias/shop", TargetKeyId=metadata["KeyId"])
    prefix = f"arn:aws:kms:{REGION.name}:{REGION.account}:"
    for name in (metadata["KeyId"], metadata["Arn"], "alias/shop", f"{prefix}alias/shop"):
        key = find_kms_key(REGION, name)
        assert key is not None, name
        assert (key.arn, key.state) == (metadata["Arn"], "Enabled")
        assert find_kms_key(OTHER_REGION, name) is None
    assert find_kms_key(REGION, "alias/none") is None
    assert find_kms_key(REGION, AWS_MANAGED_KEY) is not None


def test_disabled_key_or_key_pending_deletion_is_inaccessible(kms: Any) -> None:
    disabled, pending_deletion, enabled = (kms.create_key()["KeyMetadata"]["KeyId"] for _ in range(3))
    kms.disable_key(KeyId=disabled)
    kms.schedule_key_deletion(KeyId=pending_deletion)
    inaccessible = [
        has_inaccessible_key(REGION, {"KmsKeyId": key}) for key in (disabled, pending_deletion, enabled)
    ]
    assert inaccessible == [True, True, False]
    assert not has_inaccessible_key(REGION, {"KmsKeyId": "forgotten by moto"})
    assert not has_inaccessible_key(REGION, {})

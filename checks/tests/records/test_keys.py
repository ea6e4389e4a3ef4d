"""Where the region finds KMS's keys: in moto's own memory, whose shape no release of moto promises."""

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
ELSEWHERE: Any = SimpleNamespace(name="eu-west-1", account="123456789012")


@pytest.fixture
def kms() -> Iterator[Any]:
    with mock_aws():
        yield boto3.client("kms", REGION.name, aws_access_key_id="test", aws_secret_access_key="test")


def test_a_key_is_found_by_each_of_its_names_and_only_in_its_region(kms: Any) -> None:
    made = kms.create_key()["KeyMetadata"]
    kms.create_alias(AliasName="alias/shop", TargetKeyId=made["KeyId"])
    own = f"arn:aws:kms:{REGION.name}:{REGION.account}:"
    for name in (made["KeyId"], made["Arn"], "alias/shop", f"{own}alias/shop"):
        found = find_kms_key(REGION, name)
        assert found is not None, name
        assert (found.arn, found.state) == (made["Arn"], "Enabled")
        assert find_kms_key(ELSEWHERE, name) is None
    assert find_kms_key(REGION, "alias/none") is None
    assert find_kms_key(REGION, AWS_MANAGED_KEY) is not None


def test_a_key_that_is_disabled_or_to_be_deleted_is_lost(kms: Any) -> None:
    disabled, doomed, kept = (kms.create_key()["KeyMetadata"]["KeyId"] for _ in range(3))
    kms.disable_key(KeyId=disabled)
    kms.schedule_key_deletion(KeyId=doomed)
    lost = [has_inaccessible_key(REGION, {"KmsKeyId": key}) for key in (disabled, doomed, kept)]
    assert lost == [True, True, False]
    assert not has_inaccessible_key(REGION, {"KmsKeyId": "forgotten by moto"})
    assert not has_inaccessible_key(REGION, {})

"""Tests that KMS keys survive a restart."""

import json
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.state.kms_keys import has_inaccessible_key
from support.fakes.served_region import RestartableRegion

pytestmark = pytest.mark.extended


def test_key_keeps_its_material_and_settings(restartable: RestartableRegion) -> None:
    kms = restartable.client("kms")
    key, other = (kms.create_key(Description="shop")["KeyMetadata"]["Arn"] for _ in range(2))
    ciphertext = kms.encrypt(KeyId=key, Plaintext=b"tea")["CiphertextBlob"]
    kms.create_alias(AliasName="alias/shop", TargetKeyId=other)
    kms.update_alias(AliasName="alias/shop", TargetKeyId=key)
    kms.put_key_policy(KeyId=key, PolicyName="default", Policy=json.dumps({"Statement": []}))
    kms.tag_resource(KeyId=key, Tags=[{"TagKey": "team", "TagValue": "shop"}])
    kms.enable_key_rotation(KeyId=key)
    kms.rotate_key_on_demand(KeyId=key)
    grants = [kms.create_grant(KeyId=key, GranteePrincipal="rds", Operations=["Decrypt"]) for _ in range(2)]
    kms.retire_grant(GrantToken=grants[0]["GrantToken"])
    kms.schedule_key_deletion(KeyId=other, PendingWindowInDays=7)

    def describe() -> list[Any]:
        kms = restartable.client("kms")
        return [
            kms.list_keys(),
            kms.describe_key(KeyId="alias/shop"),
            kms.describe_key(KeyId=other),
            kms.list_aliases(KeyId=key),
            kms.get_key_policy(KeyId=key, PolicyName="default"),
            kms.list_resource_tags(KeyId=key),
            kms.get_key_rotation_status(KeyId=key),
            kms.list_key_rotations(KeyId=key),
            kms.list_grants(KeyId=key),
        ]

    restartable.assert_survives_restart(describe)
    assert restartable.client("kms").decrypt(CiphertextBlob=ciphertext)["Plaintext"] == b"tea"


@pytest.mark.parametrize(
    ("spec", "algorithm"), [("RSA_2048", "RSASSA_PSS_SHA_256"), ("ECC_NIST_P256", "ECDSA_SHA_256")]
)
def test_signature_stays_valid(restartable: RestartableRegion, spec: str, algorithm: str) -> None:
    kms = restartable.client("kms")
    key = kms.create_key(KeySpec=spec, KeyUsage="SIGN_VERIFY")["KeyMetadata"]["KeyId"]
    request = {"KeyId": key, "Message": b"tea", "SigningAlgorithm": algorithm}
    signature = kms.sign(**request)["Signature"]
    restartable.restart()
    assert restartable.client("kms").verify(Signature=signature, **request)["SignatureValid"]


def test_rds_sees_a_disabled_key_before_kms_is_called(restartable: RestartableRegion) -> None:
    key = restartable.client("kms").create_key()["KeyMetadata"]["Arn"]
    restartable.client("kms").disable_key(KeyId=key)
    restartable.restart()
    assert has_inaccessible_key(restartable.region, {"KmsKeyId": key})


def test_keys_and_replicas_stay_in_their_regions(restartable: RestartableRegion) -> None:
    local = restartable.client("kms", "eu-west-1").create_key()["KeyMetadata"]["KeyId"]
    shared = restartable.client("kms").create_key(MultiRegion=True)["KeyMetadata"]["KeyId"]
    restartable.client("kms").replicate_key(KeyId=shared, ReplicaRegion="eu-west-1")
    restartable.restart()
    kms = restartable.client("kms", "eu-west-1")
    assert [key["KeyId"] for key in kms.list_keys()["Keys"]] == [local, shared]
    assert (
        kms.describe_key(KeyId=shared)["KeyMetadata"]["MultiRegionConfiguration"]["MultiRegionKeyType"]
        == "REPLICA"
    )
    with pytest.raises(ClientError, match="NotFoundException"):
        restartable.client("kms").describe_key(KeyId=local)

"""Tests that RDS and KMS agree on the AWS managed keys, and on which keys can encrypt a database."""

from collections.abc import Iterator

import pytest

from aurora_lab.emulator.controlplane.state.kms_keys import is_aws_managed_key
from support.api.stub_server import expect_client_error
from support.fakes.network import start_region_with_empty_ec2
from support.fakes.served_region import ServedRegion

pytestmark = pytest.mark.extended

CLUSTER = {"Engine": "aurora-postgresql", "MasterUsername": "teacher", "ManageMasterUserPassword": True}


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServedRegion]:
    with start_region_with_empty_ec2(tmp_path_factory.mktemp("keys")) as region:
        yield region


def test_cluster_shows_arns_that_kms_describes_as_aws_managed(served: ServedRegion) -> None:
    cluster = served.rds.create_db_cluster(DBClusterIdentifier="shop", StorageEncrypted=True, **CLUSTER)[
        "DBCluster"
    ]
    kms = served.boto_client("kms")
    listed = {item["AliasName"]: item["TargetKeyId"] for item in kms.list_aliases()["Aliases"]}
    for alias, arn in (
        ("alias/aws/rds", cluster["KmsKeyId"]),
        ("alias/aws/secretsmanager", cluster["MasterUserSecret"]["KmsKeyId"]),
    ):
        for name in (arn, alias):
            key = kms.describe_key(KeyId=name)["KeyMetadata"]
            assert (key["Arn"], key["KeyId"], key["KeyManager"]) == (arn, listed[alias], "AWS")


def test_managed_key_can_be_used_but_not_changed(served: ServedRegion) -> None:
    kms = served.boto_client("kms")
    arn = kms.describe_key(KeyId="alias/aws/rds")["KeyMetadata"]["Arn"]
    for action, params in (
        (kms.disable_key, {"KeyId": arn}),
        (kms.schedule_key_deletion, {"KeyId": arn}),
        (kms.disable_key_rotation, {"KeyId": arn}),
        (kms.update_key_description, {"KeyId": arn, "Description": "mine"}),
        (kms.put_key_policy, {"KeyId": arn, "PolicyName": "default", "Policy": "{}"}),
        (kms.tag_resource, {"KeyId": arn, "Tags": [{"TagKey": "a", "TagValue": "b"}]}),
        (kms.create_alias, {"TargetKeyId": arn, "AliasName": "alias/mine"}),
        (kms.delete_alias, {"AliasName": "alias/aws/rds"}),
    ):
        assert expect_client_error(action, **params)[0] == "AccessDeniedException", params
    ciphertext = kms.encrypt(KeyId="alias/aws/rds", Plaintext=b"secret")["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=ciphertext)["Plaintext"] == b"secret"


def test_only_an_aws_key_counts_as_managed(served: ServedRegion) -> None:
    kms = served.boto_client("kms")
    assert is_aws_managed_key(kms.describe_key(KeyId="alias/aws/rds")["KeyMetadata"]["Arn"])
    assert not is_aws_managed_key(kms.create_key()["KeyMetadata"]["Arn"])


def test_asymmetric_key_cannot_encrypt_a_cluster(served: ServedRegion) -> None:
    key = served.boto_client("kms").create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")["KeyMetadata"]
    code, message = expect_client_error(
        served.rds.create_db_cluster, DBClusterIdentifier="signed", KmsKeyId=key["Arn"], **CLUSTER
    )
    assert (code, "not a symmetric encryption key" in message) == ("KMSKeyNotAccessibleFault", True)

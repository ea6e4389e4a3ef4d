"""Tests that what the supporting services have answered survives `kill -9` of a real region."""

import pytest

from support.live.region import start_local_region


@pytest.mark.extended
def test_answered_calls_survive_a_kill_and_stay_private() -> None:
    with start_local_region() as region:
        kms, s3 = region.boto_client("kms"), region.boto_client("s3")
        ciphertext = kms.encrypt(KeyId=kms.create_key()["KeyMetadata"]["Arn"], Plaintext=b"tea")[
            "CiphertextBlob"
        ]
        vpc = region.boto_client("ec2").create_vpc(CidrBlock="10.7.0.0/16")["Vpc"]["VpcId"]
        role = region.boto_client("iam").create_role(RoleName="web", AssumeRolePolicyDocument="{}")["Role"]
        s3.create_bucket(Bucket="shop", CreateBucketConfiguration={"LocationConstraint": s3.meta.region_name})
        s3.put_object(Bucket="shop", Key="note", Body=b"tea")
        region.kill()
        assert {path.stat().st_mode & 0o077 for path in region.home.folder.glob("region.[so]*")} == {0}
        region.start()
        assert region.boto_client("kms").decrypt(CiphertextBlob=ciphertext)["Plaintext"] == b"tea"
        assert region.boto_client("ec2").describe_vpcs(VpcIds=[vpc])["Vpcs"][0]["CidrBlock"] == "10.7.0.0/16"
        assert region.boto_client("iam").get_role(RoleName="web")["Role"]["RoleId"] == role["RoleId"]
        assert region.boto_client("s3").get_object(Bucket="shop", Key="note")["Body"].read() == b"tea"

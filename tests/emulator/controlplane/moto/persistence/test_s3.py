"""Tests that buckets and objects survive a restart."""

import errno
import json
from collections.abc import Callable
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.moto.persistence import s3_objects
from aurora_lab.emulator.controlplane.moto.persistence.kinds import BUCKET as BUCKET_RECORD
from aurora_lab.emulator.controlplane.moto.persistence.s3 import OBJECT_VERSION
from support.fakes.script import patch_everywhere
from support.fakes.served_region import RestartableRegion

pytestmark = pytest.mark.extended

BUCKET = {"Bucket": "shop"}


@pytest.fixture
def s3(restartable: RestartableRegion) -> Any:
    client = restartable.client("s3")
    client.create_bucket(**BUCKET, CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    return client


def read(s3: Any, key: str, **params: Any) -> dict[str, Any]:
    response = s3.get_object(**BUCKET, Key=key, **params)
    return {**response, "Body": response["Body"].read()}


def test_bucket_keeps_its_configuration(restartable: RestartableRegion, s3: Any) -> None:
    s3.put_bucket_tagging(**BUCKET, Tagging={"TagSet": [{"Key": "team", "Value": "shop"}]})
    s3.put_bucket_acl(**BUCKET, ACL="public-read")
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "*"}
    s3.put_bucket_policy(**BUCKET, Policy=json.dumps({"Statement": [statement]}))
    rule = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 3}}
    s3.put_bucket_lifecycle_configuration(**BUCKET, LifecycleConfiguration={"Rules": [rule]})
    encryption = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    s3.put_bucket_encryption(**BUCKET, ServerSideEncryptionConfiguration=encryption)
    s3.put_public_access_block(**BUCKET, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    s3.put_bucket_ownership_controls(
        **BUCKET, OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
    )
    s3.put_bucket_cors(
        **BUCKET, CORSConfiguration={"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]}
    )
    s3.delete_bucket_cors(**BUCKET)
    restartable.client("s3", "eu-west-1").create_bucket(
        Bucket="gone", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"}
    )
    s3.delete_bucket(Bucket="gone")

    def describe() -> list[Any]:
        s3 = restartable.client("s3", "eu-west-1")
        parts = (
            "location",
            "tagging",
            "acl",
            "policy",
            "lifecycle_configuration",
            "encryption",
            "ownership_controls",
        )
        return [
            s3.list_buckets(),
            s3.get_public_access_block(**BUCKET),
            *(getattr(s3, f"get_bucket_{part}")(**BUCKET) for part in parts),
        ]

    restartable.assert_survives_restart(describe)
    with pytest.raises(ClientError, match="NoSuchCORSConfiguration"):
        restartable.client("s3").get_bucket_cors(**BUCKET)


def test_objects_keep_their_versions_and_metadata(restartable: RestartableRegion, s3: Any) -> None:
    s3.put_object(**BUCKET, Key="../tea é", Body=b"green", ContentType="text/plain", Metadata={"by": "shop"})
    s3.put_bucket_versioning(**BUCKET, VersioningConfiguration={"Status": "Enabled"})
    versions = [s3.put_object(**BUCKET, Key="menu", Body=body)["VersionId"] for body in (b"1", b"2", b"")]
    s3.put_object_tagging(
        **BUCKET, Key="menu", VersionId=versions[0], Tagging={"TagSet": [{"Key": "a", "Value": "b"}]}
    )
    s3.delete_object(**BUCKET, Key="menu", VersionId=versions[1])
    s3.copy_object(**BUCKET, Key="copy", CopySource={**BUCKET, "Key": "../tea é"})
    s3.put_object_acl(**BUCKET, Key="copy", ACL="public-read")
    s3.delete_objects(**BUCKET, Delete={"Objects": [{"Key": "menu"}]})
    upload = {
        **BUCKET,
        "Key": "dump",
        "UploadId": s3.create_multipart_upload(**BUCKET, Key="dump")["UploadId"],
    }
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, body in ((1, bytes(5 << 20)), (2, b"end"))
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

    def describe() -> list[Any]:
        s3 = restartable.client("s3")
        return [
            s3.list_object_versions(**BUCKET),
            s3.list_objects_v2(**BUCKET),
            read(s3, "../tea é"),
            read(s3, "copy"),
            read(s3, "menu", VersionId=versions[0]),
            read(s3, "dump", Range="bytes=-5"),
            s3.head_object(**BUCKET, Key="dump", PartNumber=2),
            s3.get_object_tagging(**BUCKET, Key="menu", VersionId=versions[0]),
            s3.get_object_acl(**BUCKET, Key="copy"),
        ]

    restartable.assert_survives_restart(describe)
    assert read(restartable.client("s3"), "dump")["Body"] == bytes(5 << 20) + b"end"


def test_only_current_content_stays_on_disk_and_is_private(restartable: RestartableRegion, s3: Any) -> None:
    for key, body in (("note", b"old"), ("note", b"new"), ("gone", b"gone")):
        s3.put_object(**BUCKET, Key=key, Body=body)
    s3.delete_object(**BUCKET, Key="gone")
    folder = restartable.region.home.objects_folder
    (file,) = folder.iterdir()
    assert (file.read_bytes(), file.stat().st_mode & 0o777, folder.stat().st_mode & 0o777) == (
        b"new",
        0o600,
        0o700,
    )
    (folder / f"{99:016d}").write_bytes(b"the region was killed before this object's record was committed")
    restartable.restart()
    assert read(restartable.client("s3"), "note")["Body"] == b"new"
    assert list(folder.iterdir()) == [file]


def test_put_writes_one_record_and_get_writes_none(restartable: RestartableRegion, s3: Any) -> None:
    store = restartable.region.store
    for index in range(3):
        before = store.change_count
        s3.put_object(**BUCKET, Key=str(index), Body=b"tea")
        read(s3, str(index))
        assert (store.change_count - before, len(store.all(OBJECT_VERSION))) == (1, index + 1)


def test_upload_to_a_full_disk_changes_nothing(
    s3: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    s3.put_object(**BUCKET, Key="note", Body=b"old")
    patch_everywhere(monkeypatch, s3_objects, write_content=fail)
    for key in ("note", "new"):
        with pytest.raises(ClientError, match="disk"):
            s3.put_object(**BUCKET, Key=key, Body=b"new")
    caplog.clear()
    assert [item["Key"] for item in s3.list_objects_v2(**BUCKET)["Contents"]] == ["note"]
    assert read(s3, "note")["Body"] == b"old"


def test_listing_reads_no_content(s3: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    s3.put_object(**BUCKET, Key="note", Body=b"tea")
    monkeypatch.delattr(s3_objects.ContentFile, "read")
    assert s3.list_object_versions(**BUCKET)["Versions"][0]["Size"] == 3
    assert s3.list_objects_v2(**BUCKET)["Contents"][0]["Size"] == 3


def edit_bucket_record(restartable: RestartableRegion, edit: Callable[[dict[str, Any]], object]) -> None:
    record = restartable.region.store.get(BUCKET_RECORD, "shop")
    assert record is not None
    edit(record)
    restartable.region.store.put(BUCKET_RECORD, "shop", record)


def test_bucket_that_cannot_be_restored_stays_stored_and_others_work(
    restartable: RestartableRegion, s3: Any, caplog: pytest.LogCaptureFixture
) -> None:
    s3.put_object(**BUCKET, Key="note", Body=b"tea")
    s3.create_bucket(Bucket="other", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    edit_bucket_record(restartable, lambda record: record.pop("Tags"))
    restartable.restart()
    s3 = restartable.client("s3")
    assert [item["Name"] for item in s3.list_buckets()["Buckets"]] == ["other"]
    with pytest.raises(ClientError, match="could not restore the bucket shop"):
        s3.delete_bucket(**BUCKET)
    assert "could not restore the bucket shop" in caplog.text
    caplog.clear()
    edit_bucket_record(restartable, lambda record: record.update(Tags={}))
    restartable.restart()
    assert read(restartable.client("s3"), "note")["Body"] == b"tea"


@pytest.mark.parametrize("has_retention_fields", [True, False])
def test_bucket_with_objects_keeps_its_default_retention(
    restartable: RestartableRegion, s3: Any, has_retention_fields: bool
) -> None:
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3}}}
    s3.put_bucket_versioning(**BUCKET, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(**BUCKET, ObjectLockConfiguration=lock)
    s3.put_object(**BUCKET, Key="note", Body=b"tea", ChecksumAlgorithm="SHA256")
    if not has_retention_fields:
        fields = [f"DefaultRetention{name}" for name in ("Mode", "Days", "Years")]
        edit_bucket_record(restartable, lambda record: [record.pop(field) for field in fields])
    restartable.restart()
    restored = restartable.client("s3").get_object_lock_configuration(**BUCKET)["ObjectLockConfiguration"]
    retention = restored["Rule"]["DefaultRetention"]
    assert (retention["Mode"], retention["Days"]) == ("GOVERNANCE", 3)


def test_bucket_keeps_suspended_acceleration_and_logging_to_a_deleted_bucket(
    restartable: RestartableRegion, s3: Any
) -> None:
    for status in ("Enabled", "Suspended"):
        s3.put_bucket_accelerate_configuration(**BUCKET, AccelerateConfiguration={"Status": status})
    s3.create_bucket(Bucket="logs", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": "logging.s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": "arn:aws:s3:::logs/*",
    }
    s3.put_bucket_policy(Bucket="logs", Policy=json.dumps({"Statement": [statement]}))
    target = {"TargetBucket": "logs", "TargetPrefix": "shop/"}
    s3.put_bucket_logging(**BUCKET, BucketLoggingStatus={"LoggingEnabled": target})
    s3.delete_bucket(Bucket="logs")
    restartable.restart()
    s3 = restartable.client("s3")
    assert s3.get_bucket_logging(**BUCKET)["LoggingEnabled"] == target
    assert s3.get_bucket_accelerate_configuration(**BUCKET)["Status"] == "Suspended"


def test_tag_that_the_tagging_api_removed_stays_removed(restartable: RestartableRegion, s3: Any) -> None:
    tags = [{"Key": key, "Value": "1"} for key in "ab"]
    s3.put_bucket_tagging(**BUCKET, Tagging={"TagSet": tags})
    tagging = restartable.client("resourcegroupstaggingapi")
    tagging.untag_resources(ResourceARNList=["arn:aws:s3:::shop"], TagKeys=["a"])
    restartable.restart()
    assert restartable.client("s3").get_bucket_tagging(**BUCKET)["TagSet"] == tags[1:]

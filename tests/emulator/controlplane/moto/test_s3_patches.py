"""Tests of what S3's requests cost, and of multipart objects."""

import random
import tracemalloc
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.moto.persistence import s3_objects
from aurora_lab.emulator.controlplane.moto.s3_content import LazyContent
from support.fakes.script import patch_everywhere
from support.fakes.served_region import RestartableRegion

pytestmark = pytest.mark.extended

DUMP, COPY = {"Bucket": "shop", "Key": "dump"}, {"Bucket": "shop", "Key": "copy"}
PARTS = (random.Random(1).randbytes(5 << 20), b"the end")
BODY = b"".join(PARTS)


@pytest.fixture
def s3(restartable: RestartableRegion) -> Any:
    client = restartable.client("s3")
    client.create_bucket(Bucket="shop", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    return client


def upload_parts(s3: Any, **params: str) -> dict[str, Any]:
    """Return the parameters that complete the upload."""
    upload = {**DUMP, "UploadId": s3.create_multipart_upload(**DUMP, **params)["UploadId"]}
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, body in enumerate(PARTS, 1)
    ]
    return {**upload, "MultipartUpload": {"Parts": parts}}


@pytest.mark.parametrize(
    "params",
    [
        {},
        {"ChecksumAlgorithm": "CRC32"},
        {"ChecksumAlgorithm": "SHA256"},
        {"ChecksumAlgorithm": "CRC32", "ChecksumType": "FULL_OBJECT"},
    ],
)
def test_multipart_object_and_its_copy_are_readable(
    restartable: RestartableRegion, s3: Any, params: dict[str, str]
) -> None:
    s3.complete_multipart_upload(**upload_parts(s3, **params))
    s3.copy_object(**COPY, CopySource=DUMP)
    assert len(list(restartable.region.home.objects_folder.iterdir())) == 2
    for _ in range(2):
        s3 = restartable.client("s3")
        for key in (DUMP, COPY):
            assert s3.get_object(**key)["Body"].read() == BODY
            assert s3.get_object_acl(**key)["Grants"][0]["Permission"] == "FULL_CONTROL"
        assert [s3.head_object(**key, PartNumber=1).get("PartsCount") for key in (DUMP, COPY)] == [2, None]
        restartable.restart()


def test_range_reads_only_that_range(s3: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    s3.complete_multipart_upload(**upload_parts(s3))
    original, sizes = LazyContent.__getitem__, []

    def count(content: LazyContent, part: slice) -> bytes:
        sizes.append(len(data := original(content, part)))
        return data

    monkeypatch.setattr(LazyContent, "__getitem__", count)
    assert s3.get_object(**DUMP, Range="bytes=10-19")["Body"].read() == BODY[10:20]
    assert s3.get_object(**DUMP, Range="bytes=-3")["Body"].read() == b"end"
    assert s3.get_object(**DUMP, PartNumber=2)["Body"].read() == b"the end"
    upload = s3.create_multipart_upload(**COPY)["UploadId"]
    s3.upload_part_copy(**COPY, UploadId=upload, PartNumber=1, CopySource=DUMP, CopySourceRange="bytes=0-4")
    assert sizes == [10, 3, 7, 5]
    assert s3.get_object(**DUMP, Range="bytes=9-1")["Body"].read() == BODY
    with pytest.raises(ClientError, match="InvalidRange"):
        s3.get_object(**DUMP, Range=f"bytes={len(BODY)}-")


@pytest.mark.slow
def test_put_holds_the_object_once_and_completion_not_at_all(s3: Any) -> None:
    completion, body = upload_parts(s3), BODY * 8
    tracemalloc.start()
    try:
        s3.complete_multipart_upload(**completion)
        completion_peak = tracemalloc.get_traced_memory()[1]
        s3.put_object(**COPY, Body=body)
        put_peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert completion_peak < len(BODY)
    assert put_peak < 1.5 * len(body)


def test_completion_that_the_disk_refused_can_be_repeated(
    s3: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def fail(*_: object) -> None:
        raise OSError(28, "No space left on device")

    completion = upload_parts(s3)
    with monkeypatch.context() as patch:
        patch_everywhere(patch, s3_objects, write_content=fail)
        with pytest.raises(ClientError, match="DiskFull"):
            s3.complete_multipart_upload(**completion)
    caplog.clear()
    assert s3.list_objects_v2(Bucket="shop")["KeyCount"] == 0
    s3.complete_multipart_upload(**completion)
    assert s3.get_object(**DUMP)["Body"].read() == BODY

"""Converts the versions of S3 objects to records, and keeps their content in files instead of memory."""

import os
import shutil
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final

from moto.s3 import models

from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    dump_time,
    load_time,
    read_fields,
    write_fields,
)
from aurora_lab.emulator.controlplane.moto.s3_content import ContentFile, JoinedParts
from aurora_lab.emulator.controlplane.store import Document

OBJECT_FIELDS: Final = {
    "Size": "contentsize",
    "StorageClass": "_storage_class",
    "Versioned": "_is_versioned",
    "WebsiteRedirectLocation": "website_redirect_location",
    "ServerSideEncryption": "encryption",
    "SSEKMSKeyId": "kms_key_id",
    "BucketKeyEnabled": "bucket_key_enabled",
    "ObjectLockMode": "lock_mode",
    "ObjectLockLegalHoldStatus": "lock_legal_status",
    "ObjectLockRetainUntilDate": "lock_until",
    "ChecksumAlgorithm": "checksum_algorithm",
    "ChecksumType": "checksum_type",
    "ChecksumParts": "checksum_parts",
}
BLOCK_BYTES = 1 << 20
GRANTEE_FIELDS: Final = {"ID": "id", "URI": "uri", "DisplayName": "display_name"}


def is_delete_marker(version: Any) -> bool:
    return isinstance(version, models.FakeDeleteMarker)


def write_content(version: Any, path: Path, *, flush: bool = True) -> None:
    """Write the content of a new version or part to a private file."""
    content = version._value_buffer
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        for buffer in content.buffers if isinstance(content, JoinedParts) else [content]:
            buffer.seek(0)
            shutil.copyfileobj(buffer, file, BLOCK_BYTES)
        file.flush()
        if flush:
            os.fsync(file.fileno())


def release_content(version: Any, path: Path) -> None:
    """Free moto's copies of a version's content, and make it read the file instead."""
    version._value_buffer.close()
    version._value_buffer = ContentFile(path, 0, version.size)
    # To list versions, moto makes deep copies, which would hold the content of the whole bucket in memory.
    version.__deepcopy__ = partial(_copy_without_content, version)
    if version.multipart:
        version.multipart.dispose()
        version.multipart = _load_upload(version, _dump_upload(version.multipart))


def _copy_without_content(version: Any, _memo: object) -> Any:
    clone = object.__new__(type(version))
    vars(clone).update(vars(version), disposed=True)
    return clone


def dump_acl(acl: Any) -> list[Document] | None:
    if acl is None:
        return None
    return [
        {
            "Grantees": [read_fields(item, GRANTEE_FIELDS) for item in grant.grantees],
            "Permissions": grant.permissions,
        }
        for grant in acl.grants
    ]


def load_acl(grants: list[Document] | None) -> Any:
    if grants is None:
        return None
    return models.FakeAcl(
        [
            models.FakeGrant(
                [
                    models.FakeGrantee(item["ID"], item["URI"], item["DisplayName"])
                    for item in grant["Grantees"]
                ],
                grant["Permissions"],
            )
            for grant in grants
        ]
    )


def dump_version(backend: Any, bucket: str, version: Any) -> Document:
    record = {
        "Bucket": bucket,
        "Key": version.name,
        "VersionId": version.version_id,
        "LastModified": dump_time(version.last_modified),
        "DeleteMarker": is_delete_marker(version),
    }
    if is_delete_marker(version):
        return record
    checksum = version.checksum_value
    return {
        **record,
        **read_fields(version, OBJECT_FIELDS),
        "ETag": version.etag.strip('"'),
        "Checksum": checksum.decode() if isinstance(checksum, bytes) else checksum,
        "Headers": dict(version.metadata),
        "Grants": dump_acl(version.acl),
        "RestoreExpiryDate": version._expiry and dump_time(version._expiry),
        "Upload": version.multipart and _dump_upload(version.multipart),
        "Tags": backend.tagger.get_tag_dict_for_resource(version.arn),
    }


def _dump_upload(upload: Any) -> Document:
    return {"UploadId": upload.id, "PartSizes": upload.completed_part_sizes}


def load_version(backend: Any, record: Document, path: Path) -> Any:
    """Add a version to its bucket as the newest one, and return it."""
    versions = backend.buckets[record["Bucket"]].keys
    name = record["Key"]
    if record["DeleteMarker"]:
        previous: Any = versions.get(name) or SimpleNamespace(name=name)
        version: Any = models.FakeDeleteMarker(previous)
    else:
        version = _load_object(backend, record, path)
    version._version_id = record["VersionId"]
    version.last_modified = load_time(record["LastModified"])
    if record.get("Tags"):
        backend.tagger.tags[version.arn] = record["Tags"]
    versions[name] = version
    return version


def _load_object(backend: Any, record: Document, path: Path) -> Any:
    owner: Document = {"account_id": backend.account_id, "region_name": backend.region_name}
    version: Any = models.FakeKey(
        record["Key"], b"", etag=record["ETag"], bucket_name=record["Bucket"], **owner
    )
    write_fields(version, record, OBJECT_FIELDS)
    if path.stat().st_size != version.size:
        raise ValueError("The object's file is incomplete.")
    release_content(version, path)
    version.checksum_value = record["Checksum"]
    version.acl = load_acl(record["Grants"])
    version.metadata.clear()
    version.metadata.update(record["Headers"])
    version._expiry = record["RestoreExpiryDate"] and load_time(record["RestoreExpiryDate"])
    if record["Upload"]:
        version.multipart = _load_upload(version, record["Upload"])
    return version


def _load_upload(version: Any, record: Document) -> Any:
    owner: Document = {"account_id": version.account_id, "region_name": version.region_name}
    upload: Any = models.FakeMultipart(version.name, version.metadata, **owner)
    upload.id = record["UploadId"]
    upload.completed_part_sizes = record["PartSizes"]
    upload.partlist = list(range(1, len(record["PartSizes"]) + 1))
    return upload

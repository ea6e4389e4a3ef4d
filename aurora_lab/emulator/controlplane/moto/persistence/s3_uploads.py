"""Keeps the parts of multipart uploads in files, and joins them without holding the object in memory."""

import uuid
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from moto.s3 import models

from aurora_lab.common.patching import patched
from aurora_lab.emulator.controlplane.moto.persistence.s3_objects import write_content
from aurora_lab.emulator.controlplane.moto.s3_content import JoinedParts, PartFile

PART_PREFIX = "part-"


def store_uploads_in(folder: Path, backend: Any) -> None:
    """Patch an S3 backend, and remove the parts that the previous run has left."""
    for stale in folder.glob(f"{PART_PREFIX}*"):
        stale.unlink()
    create = backend.create_multipart_upload
    complete = backend.complete_multipart_upload

    def create_upload(*args: Any, **kwargs: Any) -> Any:
        upload = create(*args, **kwargs)
        upload.__class__ = _UploadOnDisk
        upload.folder = folder
        return upload

    def complete_upload(*args: Any, **kwargs: Any) -> Any:
        version = complete(*args, **kwargs)
        version._value_buffer.close()
        version._value_buffer = JoinedParts(version.multipart.completed_parts)
        version.contentsize = sum(version.multipart.completed_part_sizes)
        return version

    backend.create_multipart_upload = create_upload
    backend.complete_multipart_upload = complete_upload


class _UploadOnDisk(models.FakeMultipart):
    folder: Path
    completed_parts: list[Any]

    def set_part(self, part_id: int, value: bytes) -> Any:
        part: Any = super().set_part(part_id, value)
        path = self.folder / f"{PART_PREFIX}{uuid.uuid4()}"
        try:
            self.folder.mkdir(mode=0o700, exist_ok=True)
            write_content(part, path, flush=False)
        except OSError:
            path.unlink(missing_ok=True)
            raise
        part._value_buffer.close()
        part._value_buffer = PartFile(path, 0, part.size)
        return part

    def complete(self, body: Iterable[tuple[int, str]]) -> Any:
        """Let moto validate the parts and compute the ETag, but return no content."""
        listed = list(body)
        with patched(models.FakeKey, "value", b""):
            _, etag, _ = super().complete(iter(listed))
        self.completed_parts = [self.parts[number] for number, _ in listed]
        algorithm = self.metadata.get("x-amz-checksum-algorithm")
        if not algorithm:
            return b"", etag, None
        checksum = models.MultipartChecksumBuilder(algorithm, self.metadata.get("x-amz-checksum-type"))
        for part in self.completed_parts:
            checksum.addPart(part.value)
        return b"", etag, checksum.build()

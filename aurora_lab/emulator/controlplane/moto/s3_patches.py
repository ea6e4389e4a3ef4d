"""Corrects moto's S3 where it reads a whole object to return a range, and where it mishandles multipart objects."""

import functools
import hashlib
import io
from collections.abc import Callable
from contextlib import nullcontext
from typing import Any, Final

from moto.s3 import models, responses, utils

from aurora_lab.emulator.controlplane.moto.s3_content import LazyContent, lazy_content

UPLOAD_HEADERS: Final = ("x-amz-checksum-algorithm", "x-amz-checksum-type")
"""moto keeps these headers of CreateMultipartUpload among an object's metadata."""
COMPUTABLE_CHECKSUMS: Final = ("CRC32", "SHA1", "SHA256")
"""For the others, moto needs optional packages, and returns a CRC32 without them."""


@functools.cache
def patch_s3() -> None:
    """Patch moto's classes, once for the process."""
    backend: Any = models.S3Backend
    response: Any = responses.S3Response
    _wrap(response, "get_object", _get_object)
    _wrap(response, "_handle_range_header", _handle_range_header)
    _wrap(backend, "upload_part_copy", _upload_part_copy)
    _wrap(backend, "copy_object", _copy_object)
    response._set_multipart_part_headers = staticmethod(lazy_content()(response._set_multipart_part_headers))
    response._handle_encoded_body = _decode_chunks
    key: Any = models.FakeKey
    key.value = key.value.setter(_set_value)
    # moto gives a multipart object no ACL unless the request has one.
    backend.get_object_acl = lambda _self, version: version.acl or models.get_canned_acl("private")


def _wrap(owner: type, name: str, wrapper: Callable[..., Any]) -> None:
    original = getattr(owner, name)

    @functools.wraps(original)
    def method(*args: Any, **kwargs: Any) -> Any:
        return wrapper(original, *args, **kwargs)

    setattr(owner, name, method)


def _set_value(key: Any, value: bytes | str) -> None:
    """Share the request's bytes until they are stored. moto copies them in memory, and then to a temporary file."""
    content = value.encode() if isinstance(value, str) else value
    key._value_buffer.close()
    key._value_buffer = io.BytesIO(content)
    key.contentsize = len(content)
    key._etag = key._etag or hashlib.md5(content, usedforsecurity=False).hexdigest()


def _get_object(original: Callable[..., Any], response: Any) -> Any:
    is_range = response.headers.get("range") and "partNumber" not in response.querystring
    with lazy_content() if is_range else nullcontext():
        return original(response)


def _handle_range_header(original: Callable[..., Any], *args: Any) -> Any:
    status, headers, content = original(*args)
    # A malformed range is answered with the whole object.
    return status, headers, content[:] if isinstance(content, LazyContent) else content


def _upload_part_copy(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
    with lazy_content() if kwargs.get("start_byte") is not None else nullcontext():
        return original(*args, **kwargs)


def _copy_object(
    original: Callable[..., Any], backend: Any, source: Any, bucket: str, name: str, **params: Any
) -> None:
    """Make the copy of a multipart object an ordinary one, as on AWS. moto gives it the checksum of the parts."""
    original(backend, source, bucket, name, **params)
    if source.multipart:
        copy = backend.get_object(bucket, name)
        algorithm = source.checksum_algorithm
        copy.multipart = copy.checksum_algorithm = copy.checksum_value = None
        for header in UPLOAD_HEADERS:
            copy.metadata.pop(header, None)
        if algorithm in COMPUTABLE_CHECKSUMS:
            copy.checksum_algorithm = algorithm
            copy.checksum_value = utils.compute_checksum(copy.value, algorithm).decode()


def _decode_chunks(_response: Any, body: bytes) -> bytes:
    """Decode an `aws-chunked` body. moto copies all earlier chunks for each one."""
    encoded = io.BytesIO(body or b"0")
    decoded = io.BytesIO()
    while size := int(encoded.readline(), 16):
        decoded.write(encoded.read(size))
        encoded.readline()
    return decoded.getvalue()

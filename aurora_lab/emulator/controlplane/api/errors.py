"""Errors of the AWS API: providers raise them, and every protocol can write them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.runtime.disk import is_disk_full_error

LONGEST_MESSAGE = 1000


class AwsError(Exception):
    """An error that an AWS client can read.

    boto3 chooses its exception class by `code`. `status` is the HTTP status, `sender` says whether the caller
    (and not the service) is at fault, `fields` are further members that the model gives the error.
    """

    def __init__(
        self,
        code: str,
        message: str,
        status: int = 400,
        *,
        sender: bool = True,
        fields: Mapping[str, Any] | None = None,
    ) -> None:
        if len(message) > LONGEST_MESSAGE:
            # Messages quote the client's values, which may be a megabyte long.
            message = f"{message[:LONGEST_MESSAGE]}…"
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message
        self.status = status
        self.sender = sender
        self.fields = dict(fields or {})


def aws_error(name: str, message: str, service: str = "rds", **fields: Any) -> AwsError:
    """An error from the model of `service`, by its shape's name or its code, ready to be raised.

    `aws_error("DBInstanceNotFoundFault", "...")` is sent as `DBInstanceNotFound` with HTTP 404: both come
    from the model. Raises KeyError for an error that the service does not have.
    """
    from aurora_lab.emulator.controlplane.api import models  # noqa: PLC0415 - botocore takes its time, and commands want words only

    shape = models.error_shapes(service)[name]
    known = shape.metadata.get("error", {})
    broken = bool(shape.metadata.get("fault"))
    status = int(known.get("httpStatusCode", 500 if broken else 400))
    sender = bool(known.get("senderFault", not broken))
    return AwsError(models.error_code(shape), message, status, sender=sender, fields=fields)


def bad_value(message: str) -> AwsError:
    """The error for a value that RDS does not accept: `InvalidParameterValue`, HTTP 400."""
    return AwsError("InvalidParameterValue", message)


def bad_combination(message: str) -> AwsError:
    """The error for values that do not go together: `InvalidParameterCombination`, HTTP 400."""
    return AwsError("InvalidParameterCombination", message)


def not_implemented(subject: str) -> AwsError:
    """The error for a feature that AWS has and the local region lacks. HTTP 501: no SDK retries it."""
    return AwsError(
        "NotImplemented", f"{subject} is not implemented by this local Aurora region.", 501, sender=False
    )


def no_answer(region: str) -> AwsError:
    """The error while a whole Region is down. On AWS a client waits until it gives up; here it gets HTTP 501
    at once, which no SDK retries.
    """
    return AwsError(
        "ServiceUnavailable", f"The Region {region} is down and does not answer.", 501, sender=False
    )


def disk_full(subject: str) -> AwsError:
    """The error for a full disk. HTTP 507: no SDK retries it, which would not free any space."""
    return AwsError(
        "DiskFull",
        f"The local Aurora region could not carry out {subject}, because the disk of this machine is full. Free some "
        "space, and try again: its servers come back by themselves.",
        507,
        sender=False,
    )


def internal_failure(subject: str, error: BaseException | None = None) -> AwsError:
    """The error for a failure of the region itself; the cause is in its log, unless the disk is full."""
    if is_disk_full_error(error):
        return disk_full(subject)
    return AwsError(
        "InternalFailure",
        f"The local Aurora region failed while it answered {subject}. Its log says why.",
        500,
        sender=False,
    )

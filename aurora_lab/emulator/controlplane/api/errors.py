"""Errors of the AWS API. Providers raise them, and every codec can serialize them."""

from collections.abc import Mapping
from typing import Any

from aurora_lab.common.disk import is_disk_full_error
lazy from aurora_lab.emulator.controlplane.api import models

MAX_MESSAGE_LENGTH = 1000


class AwsError(Exception):
    """An error to return to an AWS client.

    boto3 chooses its exception class by `code`. `status` is the HTTP status. `sender` says whether the caller is at
    fault rather than the service. `fields` holds further members that the model defines for the error.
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
        super().__init__()
        self.code = code
        self.set_message(message)
        self.status = status
        self.sender = sender
        self.fields = dict(fields or {})
        self.shape_name = ""
        """The name of the error's shape in the model, if several shapes may share its code."""
        self.advice = ""

    def set_message(self, message: str) -> None:
        # Messages quote the client's values, which may be a megabyte long.
        self.message = message if len(message) <= MAX_MESSAGE_LENGTH else f"{message[:MAX_MESSAGE_LENGTH]}…"
        self.args = (f"{self.code}: {self.message}",)

    def with_advice(self, advice: str) -> AwsError:
        """Add what the lab suggests, for the notebook's card (`common/advice.py`)."""
        self.advice = advice[:MAX_MESSAGE_LENGTH]
        return self


def aws_error(name: str, message: str, service: str = "rds", **fields: Any) -> AwsError:
    """Build an error from the model of `service`, given its shape's name or its code.

    The model supplies the code and the status, so `aws_error("DBInstanceNotFoundFault", "...")` is sent as
    `DBInstanceNotFound` with HTTP 404. Raise KeyError if the service has no such error.
    """
    shape = models.error_shapes(service)[name]
    traits = shape.metadata.get("error", {})
    is_server_fault = bool(shape.metadata.get("fault"))
    status = int(traits.get("httpStatusCode", 500 if is_server_fault else 400))
    sender = bool(traits.get("senderFault", not is_server_fault))
    error = AwsError(models.error_code(shape), message, status, sender=sender, fields=fields)
    error.shape_name = shape.name
    return error


def invalid_parameter_value(message: str) -> AwsError:
    """Return the error for a value that RDS does not accept (HTTP 400)."""
    return AwsError("InvalidParameterValue", message)


def invalid_parameter_combination(message: str) -> AwsError:
    """Return the error for values that conflict with each other (HTTP 400)."""
    return AwsError("InvalidParameterCombination", message)


def not_implemented_error(subject: str) -> AwsError:
    """Return the error for an AWS feature that the emulator lacks. It is HTTP 501, which no SDK retries."""
    return AwsError(
        "NotImplemented", f"{subject} is not implemented by this local Aurora region.", 501, sender=False
    )


def region_down_error(region: str) -> AwsError:
    """Return the error for a Region that is down.

    On AWS, a client waits until it times out. Here it gets HTTP 501 at once, which no SDK retries.
    """
    message = (
        f"The Region {region} is down and is not responding. "
        f"To end this outage: `aurora-lab fault region {region} --undo`"
    )
    return AwsError("ServiceUnavailable", message, 501, sender=False)


def disk_full_error(subject: str) -> AwsError:
    """Return the error for a full disk. It is HTTP 507, which no SDK retries, since retrying frees no space."""
    return AwsError(
        "DiskFull",
        (
            f"The local Aurora region could not complete {subject}, because the disk of this machine is full. Free "
            "some space and try again. The region's servers will restart automatically."
        ),
        507,
        sender=False,
    )


def internal_failure_error(subject: str, error: BaseException | None = None) -> AwsError:
    """Return the error for an unexpected exception, or `disk_full_error` if a full disk caused it."""
    if is_disk_full_error(error):
        return disk_full_error(subject)
    return AwsError(
        "InternalFailure",
        f"The local Aurora region had an internal error in {subject}. See the region's log.",
        500,
        sender=False,
    )

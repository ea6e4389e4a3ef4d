"""Reads a request's service and Region from its SigV4 credential scope, where every SDK puts them.

The signature is not verified, because the lab's keys are dummies and the port is local. Auth tokens for databases are
verified, in `pgwire/sigv4.py`.
"""

import re
from dataclasses import dataclass
from urllib.parse import parse_qsl

from aurora_lab.emulator.controlplane.api.codec.error_responses import truncate_value
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest
from aurora_lab.emulator.controlplane.api.errors import AwsError

SIGV4_ALGORITHM = "AWS4-HMAC-SHA256"
REQUIRED_AUTH_FIELDS = ("Credential", "Signature", "SignedHeaders")
SCOPE_TERMINATOR = "aws4_request"
SCOPE_NAME_PATTERN = re.compile(r"[a-z0-9.-]{1,64}")


@dataclass(frozen=True, slots=True)
class CredentialScope:
    region: str
    """Empty with the old S3 signature, which has no Region."""
    service: str
    """The service's signing name: `monitoring` for CloudWatch."""


def read_credential_scope(request: HttpRequest) -> CredentialScope:
    """Return the scope from the Authorization header, or from the query string of a presigned URL.

    Raise AwsError MissingAuthenticationToken (403) or IncompleteSignature (400), as AWS does.
    """
    authorization = request.header("authorization").strip()
    query = dict(parse_qsl(request.query, keep_blank_values=True, errors="replace"))
    if authorization.startswith(SIGV4_ALGORITHM):
        return _parse_authorization(authorization)
    # Signature version 2, which boto3 uses by default to presign an S3 URL.
    if authorization.startswith("AWS ") or (
        not authorization and {"AWSAccessKeyId", "Signature"} <= query.keys()
    ):
        return CredentialScope("", "s3")
    if authorization:
        raise AwsError("IncompleteSignature", f"Authorization header must start with '{SIGV4_ALGORITHM}'.")
    if "X-Amz-Credential" in query:
        return _parse_credential(query["X-Amz-Credential"])
    raise AwsError("MissingAuthenticationToken", "Request is missing Authentication Token", 403)


def _parse_authorization(header: str) -> CredentialScope:
    parts = {}
    for part in header[len(SIGV4_ALGORITHM) :].split(","):
        name, separator, value = part.strip().partition("=")
        if not separator:
            raise AwsError(
                "IncompleteSignature",
                f"'{truncate_value(part.strip())}' not a valid key=value pair (missing equal-sign) in "
                "Authorization header.",
            )
        parts[name] = value
    missing = [name for name in REQUIRED_AUTH_FIELDS if not parts.get(name)]
    if missing:
        raise AwsError(
            "IncompleteSignature",
            " ".join(f"Authorization header requires '{name}' parameter." for name in missing),
        )
    return _parse_credential(parts["Credential"])


def _parse_credential(credential: str) -> CredentialScope:
    parts = credential.split("/")
    if len(parts) != 5:
        raise AwsError(
            "IncompleteSignature",
            "Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, "
            f"got '{truncate_value(credential)}'",
        )
    _, _, region, service, terminator = parts
    if terminator != SCOPE_TERMINATOR:
        raise AwsError(
            "SignatureDoesNotMatch",
            f"Credential should be scoped with a valid terminator: '{SCOPE_TERMINATOR}'.",
            403,
        )
    if not SCOPE_NAME_PATTERN.fullmatch(service) or not SCOPE_NAME_PATTERN.fullmatch(region):
        raise AwsError(
            "SignatureDoesNotMatch", "Credential should be scoped to a valid Region and service.", 403
        )
    return CredentialScope(region, service)

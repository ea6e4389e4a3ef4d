"""Parses auth tokens and verifies their SigV4 signatures.

A token is a presigned URL without `https://`. It states its host, port and user, and when it expires.
None of that can be changed without the secret key.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qsl, urlsplit

lazy from botocore.auth import SigV4QueryAuth
lazy from botocore.awsrequest import AWSRequest
lazy from botocore.credentials import Credentials

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET

_AMZ_DATE_FORMAT = "%Y%m%dT%H%M%SZ"
IAM_KEY_PREFIX = "AKIARZPUZDIK"
"""An access key's id encodes its account. This is the prefix of the keys of the lab's account."""


@dataclass(frozen=True, slots=True)
class AuthToken:
    """A client's password, parsed as a SigV4 presigned URL."""

    text: str
    params: dict[str, str]
    """The URL's query parameters."""
    host: str
    port: int | None = None

    @property
    def is_auth_token(self) -> bool:
        """Whether the text has the form of a token, as opposed to an ordinary password."""
        return "X-Amz-Signature" in self.params and "Action" in self.params

    def is_scoped_to(self, region: str, service: str) -> bool:
        """Return whether the credential scope names this Region and service."""
        return self._credential_parts[2:] == [region, service, "aws4_request"]

    def validity_period(self) -> tuple[datetime, timedelta]:
        """Return the time of signing and the token's lifetime. Raise ValueError if either is missing."""
        try:
            signed_at = datetime.strptime(self.params["X-Amz-Date"], _AMZ_DATE_FORMAT).replace(tzinfo=UTC)
            return signed_at, timedelta(seconds=int(self.params["X-Amz-Expires"]))
        except KeyError as error:
            raise ValueError(f"no {error}") from error

    def signature_rejection_reason(self, region: str, service: str, secrets: Mapping[str, str]) -> str:
        """Return why the signature is invalid, or "". `secrets` has the secret of each active IAM access key.

        Keys that neither the lab nor its IAM has issued always pass, as they do in the API.
        """
        key = self._credential_parts[0]
        secret = DUMMY_SECRET if key == DUMMY_KEY else secrets.get(key)
        if secret is None:
            return f"The access key {key} is deleted or inactive." if key.startswith(IAM_KEY_PREFIX) else ""
        if self.params["X-Amz-Signature"] == self._compute_signature(region, service, key, secret):
            return ""
        return "The token's signature does not match: the token was modified, or signed with a different secret key."

    @property
    def _credential_parts(self) -> list[str]:
        return self.params.get("X-Amz-Credential", "").split("/")

    def _compute_signature(self, region: str, service: str, key: str, secret: str) -> str:
        auth = SigV4QueryAuth(Credentials(key, secret), service, region)
        address, _, query = self.text.partition("?")
        # Remove the signature, whose position varies between SDKs. The order of the other parameters doesn't matter.
        signed = "&".join(item for item in query.split("&") if not item.startswith("X-Amz-Signature="))
        request = AWSRequest("GET", f"https://{address}?{signed}")
        request.context["timestamp"] = self.params["X-Amz-Date"]
        canonical = auth.canonical_request(request)
        return str(auth.signature(auth.string_to_sign(request, canonical), request))


def parse_auth_token(token: str) -> AuthToken:
    """Parse the text that a client has sent as its password, which may be anything."""
    try:
        parts = urlsplit(f"https://{token}")
        return AuthToken(token, dict(parse_qsl(parts.query)), parts.hostname or "", parts.port)
    except ValueError:  # brackets that don't enclose an IPv6 address, or a port that isn't a number
        return AuthToken(token, {}, "")

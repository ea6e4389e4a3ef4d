"""Parses auth tokens and verifies their SigV4 signatures.

A token is a presigned URL without `https://`. It states the host and user that it is valid for, and when it expires.
None of that can be changed without the secret key.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qsl, urlsplit

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET

_AMZ_DATE_FORMAT = "%Y%m%dT%H%M%SZ"


@dataclass(frozen=True, slots=True)
class AuthToken:
    """A client's password, parsed as a SigV4 presigned URL."""

    text: str
    params: dict[str, str]
    """The URL's query parameters."""
    host: str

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

    def has_valid_signature(self, region: str, service: str) -> bool:
        """Verify the SigV4 signature. Keys issued by IAM always pass, because their secrets are unknown here."""
        return self._credential_parts[0] != DUMMY_KEY or self.params[
            "X-Amz-Signature"
        ] == self._compute_signature(region, service)

    @property
    def _credential_parts(self) -> list[str]:
        return self.params.get("X-Amz-Credential", "").split("/")

    def _compute_signature(self, region: str, service: str) -> str:
        """Compute the signature with the lab's dummy key."""
        # Imported late: a region that receives no tokens does not need it.
        from botocore.auth import SigV4QueryAuth  # noqa: PLC0415
        from botocore.awsrequest import AWSRequest  # noqa: PLC0415
        from botocore.credentials import Credentials  # noqa: PLC0415

        auth = SigV4QueryAuth(Credentials(DUMMY_KEY, DUMMY_SECRET), service, region)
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
        return AuthToken(token, dict(parse_qsl(parts.query)), parts.hostname or "")
    except ValueError:  # brackets that don't enclose an IPv6 address
        return AuthToken(token, {}, "")

"""Authentication tokens: each is the address of a presigned request, without `https://`.

So a token itself says for which host and user it is valid, and until when, and none of that can be changed
without the key.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qsl, urlsplit

from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET

_TIME = "%Y%m%dT%H%M%SZ"


@dataclass(frozen=True, slots=True)
class SignedRequest:
    """The content of a token."""

    text: str
    said: dict[str, str]
    """The request's parameters."""
    host: str

    @property
    def is_one(self) -> bool:
        """Whether the text is a token at all."""
        return "X-Amz-Signature" in self.said and "Action" in self.said

    def is_for(self, region: str, service: str) -> bool:
        """Whether the token was signed for a Region's service."""
        return self._scope[2:] == [region, service, "aws4_request"]

    def life(self) -> tuple[datetime, timedelta]:
        """The start and the length of the token's validity. Raises ValueError if they are missing."""
        try:
            made = datetime.strptime(self.said["X-Amz-Date"], _TIME).replace(tzinfo=UTC)
            return made, timedelta(seconds=int(self.said["X-Amz-Expires"]))
        except KeyError as error:
            raise ValueError(f"no {error}") from error

    def is_genuine(self, region: str, service: str) -> bool:
        """Whether the token is unchanged; always true for keys from IAM, whose secrets are unknown here."""
        return self._scope[0] != DUMMY_KEY or self.said["X-Amz-Signature"] == self._signature(region, service)

    @property
    def _scope(self) -> list[str]:
        return self.said.get("X-Amz-Credential", "").split("/")

    def _signature(self, region: str, service: str) -> str:
        """The token's signature with the lab's own key."""
        # Imported late: a region that receives no tokens does not need it.
        from botocore.auth import SigV4QueryAuth  # noqa: PLC0415
        from botocore.awsrequest import AWSRequest  # noqa: PLC0415
        from botocore.credentials import Credentials  # noqa: PLC0415

        auth = SigV4QueryAuth(Credentials(DUMMY_KEY, DUMMY_SECRET), service, region)
        address, _, query = self.text.partition("?")
        # SDKs put the signature in different places; the order of the other parameters doesn't matter.
        signed = "&".join(item for item in query.split("&") if not item.startswith("X-Amz-Signature="))
        request = AWSRequest("GET", f"https://{address}?{signed}")
        request.context["timestamp"] = self.said["X-Amz-Date"]
        canonical = auth.canonical_request(request)
        return str(auth.signature(auth.string_to_sign(request, canonical), request))


def read_token(token: str) -> SignedRequest:
    """Parse the text that a client has sent as its password, which may be anything."""
    try:
        parts = urlsplit(f"https://{token}")
        return SignedRequest(token, dict(parse_qsl(parts.query)), parts.hostname or "")
    except ValueError:  # brackets that don't enclose an IPv6 address
        return SignedRequest(token, {}, "")

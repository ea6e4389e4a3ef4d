"""The check before every answer of the region: it keeps out other users of the machine, and web pages.

A web page can make the learner's own browser send requests to this port, in three ways:

    from its own origin      the browser sends the page's origin, in Origin, Sec-Fetch-Site or Referer
    under its own name       its DNS server makes the name point here (DNS rebinding): Host has that name
    by the port's address    through a link in an email, or a redirect: such a request names no page, and a
                             browser may only read here

Programs send none of these signs. Host names that are accepted are those of this machine, those that
containers use for it, and AWS's own, which nobody else can point anywhere.
"""

from __future__ import annotations

import ipaddress
import logging
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from aurora_lab.emulator.controlplane.api.codec.base import HttpRequest, shown
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.endpoints.peers import name_of, why_refused

NAMES = (
    *("localhost", "amazonaws.com", "on.aws"),
    *("host.docker.internal", "host.containers.internal", "host.lima.internal"),
)
"""Names with a prefix are accepted, too: S3 puts a bucket's name there."""
HOSTS_FILE = Path("/etc/hosts")
_HOST = re.compile(r"(\[[0-9a-f:.]+\]|[^:\s]+)(:\d*)?")
LAB = "/_lab/"
"""The path of the lab's own interface."""
STRANGER = "aurora_lab.stranger"
"""The WSGI key for the number of another user of the machine who sent the request."""


class Gate:
    """Accepts or refuses requests."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests

    def check(self, request: HttpRequest, stranger: int | None) -> None:
        """`stranger`: another user of the machine who sent the request, if that is known. Raises AwsError."""
        if refused := self._stranger(stranger) or self._host(request) or self._page(request):
            raise AwsError("AccessDenied", refused, 403)

    def _stranger(self, user: int | None) -> str:
        if user is None:
            return ""
        what, hint = why_refused(user)
        return f"{what[0].upper()}{what[1:]}. {hint}"

    def _host(self, request: HttpRequest) -> str:
        given = request.header("host").strip().lower()
        if not given:  # every browser sends one
            return ""
        found = _HOST.fullmatch(given)
        host = found[1].strip("[]").rstrip(".") if found else ""
        if host and (_is_address(host) or _ends_with(host, NAMES) or self._guests.host(host)):
            return ""
        if host and _ends_with(host, tuple(_names_of_this_machine())):
            return ""
        return (
            f"The local Aurora region does not answer to the name {given}: a web page could have led it here. Ask "
            f"127.0.0.1 or localhost. If the name is yours, add the line `host {host or 'NAME'}` to the file `guests` "
            "in the region's folder."
        )

    def _page(self, request: HttpRequest) -> str:
        origin, referer = request.header("origin"), request.header("referer")
        site = request.header("sec-fetch-site")
        if not (origin or referer or site or request.header("user-agent").startswith("Mozilla/")):
            return ""
        if origin and self._guests.page(origin):
            return ""
        own = request.header("host").lower()
        foreign = site not in ("", "none", "same-origin") or any(
            _host_of(page) != own for page in (origin, referer) if page
        )
        # If a browser shows the answer as a page of its own, no other page can read it.
        if _only_looks(request) and (not foreign or request.header("sec-fetch-dest") == "document"):
            return ""
        return (
            "The local Aurora region takes no requests from web pages, because any page in your browser could send "
            "them. Use a program: the AWS CLI, an SDK, curl. If the page is yours, add the line "
            f"`page {origin if origin not in ('', 'null') else 'ORIGIN'}` to the file `guests` in the region's folder."
        )


def _only_looks(request: HttpRequest) -> bool:
    """Whether a request only reads: with AWS's other services, even a GET can change something."""
    if request.method not in ("GET", "HEAD"):
        return False
    if request.path.startswith(LAB):
        return True
    with suppress(AwsError):
        return read_scope(request).service == "s3"
    return False


def _host_of(page: str) -> str:
    with suppress(ValueError):
        return urlsplit(page).netloc.lower()
    return ""


def _is_address(host: str) -> bool:
    with suppress(ValueError):
        ipaddress.ip_address(host)
        return True
    return False


def _ends_with(host: str, names: tuple[str, ...]) -> bool:
    return any(host == name or host.endswith(f".{name}") for name in names)


def _names_of_this_machine() -> Iterator[str]:
    """This machine's names in the hosts file, as `aurora-lab hosts` adds them: only root writes there."""
    with suppress(OSError):
        for line in HOSTS_FILE.read_text(encoding="utf-8", errors="replace").splitlines():
            address, *names = line.partition("#")[0].lower().split() or [""]
            if address == "::1" or address.startswith("127."):
                yield from names


# Whom the region answers besides its owner's programs: the owner lists them in the home's file `guests`.
#
#     user bob                       another user of this machine, by name or number
#     host aurora.example.net        a name under which a proxy or a container reaches the region
#     page http://localhost:3000     a web page's origin
#
# The file is read whenever somebody else sends a request, so a change takes effect at once.

log = logging.getLogger(__name__)
KINDS = ("user", "host", "page")


class Guests:
    """The entries of the file `guests`; none if there is no file."""

    def __init__(self, file: Path | None = None, *, short_names: bool = False) -> None:
        """`short_names`: names without a dot are guests, too. Containers call each other by such names, and no
        web page has one.
        """
        self._file = file
        self._short_names = short_names

    def user(self, number: int) -> bool:
        """Whether a user of the machine is a guest."""
        return not self._named("user").isdisjoint({str(number), name_of(number)})

    def host(self, name: str) -> bool:
        """Whether the region may be called by this name, or a part of it: S3 puts bucket names in front."""
        parts = name.split(".")
        if self._short_names and len(parts) == 1:
            return True
        return not self._named("host").isdisjoint(".".join(parts[begin:]) for begin in range(len(parts)))

    def page(self, origin: str) -> bool:
        """Whether pages of this origin may send requests."""
        return origin.lower() in self._named("page")

    def _named(self, kind: str) -> set[str]:
        if self._file is None:
            return set()
        try:
            text = self._file.read_text(encoding="utf-8-sig")
        except FileNotFoundError:
            return set()
        except (OSError, ValueError) as error:
            log.warning("%s cannot be read: %s", self._file, error)
            return set()
        lines = [line.partition("#")[0].split() for line in text.splitlines()]
        for words in lines:
            if words and (len(words) != 2 or words[0] not in KINDS):
                log.warning(
                    "%s: %r is not one of %s and a name", self._file, " ".join(words), ", ".join(KINDS)
                )
        found = {words[1].rstrip("/") for words in lines if len(words) == 2 and words[0] == kind}
        return found if kind == "user" else {name.lower() for name in found}


# The service and Region of a request: for every SDK, they are in the SigV4 credential scope.
#
# The signature itself is not checked: the lab's keys are dummies and the port is this machine's own.

ALGORITHM = "AWS4-HMAC-SHA256"
REQUIRED = ("Credential", "Signature", "SignedHeaders")
TERM = "aws4_request"
NAME = re.compile(r"[a-z0-9.-]{1,64}")


@dataclass(frozen=True, slots=True)
class Scope:
    """The contents of the credential scope."""

    region: str
    """Empty with the old S3 signature, which has no Region."""
    service: str
    """The service's signing name: `monitoring` for CloudWatch."""


def read_scope(request: HttpRequest) -> Scope:
    """The scope of a request signed in its headers or, presigned, in its address.

    Raises AwsError MissingAuthenticationToken (403) or IncompleteSignature (400), as AWS does.
    """
    given = request.header("authorization").strip()
    query = dict(parse_qsl(request.query, keep_blank_values=True, errors="replace"))
    if given.startswith(ALGORITHM):
        return _from_header(given)
    # The old signature, which boto3 uses by default to presign an S3 address.
    if given.startswith("AWS ") or (not given and {"AWSAccessKeyId", "Signature"} <= query.keys()):
        return Scope("", "s3")
    if given:
        raise AwsError("IncompleteSignature", f"Authorization header must start with '{ALGORITHM}'.")
    if "X-Amz-Credential" in query:
        return _from_credential(query["X-Amz-Credential"])
    raise AwsError("MissingAuthenticationToken", "Request is missing Authentication Token", 403)


def _from_header(header: str) -> Scope:
    parts = {}
    for part in header[len(ALGORITHM) :].split(","):
        name, separator, value = part.strip().partition("=")
        if not separator:
            raise AwsError(
                "IncompleteSignature",
                f"'{shown(part.strip())}' not a valid key=value pair (missing equal-sign) in Authorization header.",
            )
        parts[name] = value
    missing = [name for name in REQUIRED if not parts.get(name)]
    if missing:
        raise AwsError(
            "IncompleteSignature",
            " ".join(f"Authorization header requires '{name}' parameter." for name in missing),
        )
    return _from_credential(parts["Credential"])


def _from_credential(credential: str) -> Scope:
    steps = credential.split("/")
    if len(steps) != 5:
        raise AwsError(
            "IncompleteSignature",
            "Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, "
            f"got '{shown(credential)}'",
        )
    _, _, region, service, term = steps
    if term != TERM:
        raise AwsError(
            "SignatureDoesNotMatch", f"Credential should be scoped with a valid terminator: '{TERM}'.", 403
        )
    if not NAME.fullmatch(service) or not NAME.fullmatch(region):
        raise AwsError(
            "SignatureDoesNotMatch", "Credential should be scoped to a valid Region and service.", 403
        )
    return Scope(region, service)

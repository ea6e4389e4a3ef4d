"""Access control for the HTTP API. It keeps out web pages and other users of the machine, unless they are guests.

A web page can make the learner's browser send requests to this port in three ways:

    cross-origin request    the browser sends the page's origin, in Origin, Sec-Fetch-Site or Referer
    DNS rebinding           the page's DNS server points its name here, and the Host header has that name
    link or redirect        no header reveals the page, so a browser may only make read-only requests

Programs send none of these headers. The accepted host names are this machine's, those that containers use for it, and
AWS's, which no third party can repoint.
"""

import ipaddress
import logging
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest
from aurora_lab.emulator.controlplane.api.credential_scope import read_credential_scope
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.endpoints.peers import UNKNOWN_UID, access_denied_message, user_name

log = logging.getLogger(__name__)

ALLOWED_DOMAINS = (
    *("localhost", "amazonaws.com", "on.aws"),
    *("host.docker.internal", "host.containers.internal", "host.lima.internal"),
)
"""The domains accepted in the Host header. Subdomains count too, because S3 prepends the bucket's name."""
HOSTS_FILE = Path("/etc/hosts")
_HOST_HEADER_PATTERN = re.compile(r"(\[[0-9a-f:.]+\]|[^:\s]+)(:\d*)?")
LAB_API_PREFIX = "/_lab/"
UNAUTHORIZED_UID_KEY = "aurora_lab.stranger"
"""The WSGI environ key for the sender's user id, if that user may not use the region."""
GUEST_KINDS = ("user", "host", "page")


class AccessControl:
    """Refuses requests from other Unix users, for unknown host names, and from web pages."""

    def __init__(self, guests: GuestList) -> None:
        self._guests = guests

    def authorize(self, request: HttpRequest, unauthorized_uid: int | None) -> None:
        """Raise AwsError if the request is denied. `unauthorized_uid` is set if a disallowed user sent it."""
        if (
            reason := self._user_denial_reason(unauthorized_uid)
            or self._host_denial_reason(request)
            or self._browser_denial_reason(request)
        ):
            raise AwsError("AccessDenied", reason, 403)

    def _user_denial_reason(self, uid: int | None) -> str:
        if uid is None:
            return ""
        message, hint = access_denied_message(uid)
        return f"{message[0].upper()}{message[1:]}. {hint}"

    def _host_denial_reason(self, request: HttpRequest) -> str:
        header = request.header("host").strip().lower()
        if not header:  # every browser sends one
            return ""
        match = _HOST_HEADER_PATTERN.fullmatch(header)
        host = match[1].strip("[]").rstrip(".") if match else ""
        if host and (
            _is_ip_address(host) or _is_in_domains(host, ALLOWED_DOMAINS) or self._guests.allows_host(host)
        ):
            return ""
        if host and _is_in_domains(host, _loopback_host_names()):
            return ""
        return (
            f"The local Aurora region does not answer to the name {header}, because a web page could have pointed "
            "that name at this machine. Use 127.0.0.1 or localhost. If you control the name, add the line `host "
            f"{host or 'NAME'}` to the file `guests` in the region's folder."
        )

    def _browser_denial_reason(self, request: HttpRequest) -> str:
        origin = request.header("origin")
        referer = request.header("referer")
        site = request.header("sec-fetch-site")
        if not (origin or referer or site or request.header("user-agent").startswith("Mozilla/")):
            return ""
        if origin and self._guests.allows_origin(origin):
            return ""
        host = request.header("host").lower()
        is_cross_origin = site not in ("", "none", "same-origin") or any(
            _url_host(page) != host for page in (origin, referer) if page
        )
        # If the browser displays the response as a top-level document, no other page can read it.
        if _is_read_only(request) and (not is_cross_origin or request.header("sec-fetch-dest") == "document"):
            return ""
        return (
            "The local Aurora region rejects requests from web pages, because any page in your browser could send "
            "them. Use the AWS CLI, an SDK or curl instead. If this is your own page, add the line "
            f"`page {origin if origin not in ('', 'null') else 'ORIGIN'}` to the file `guests` in the region's folder."
        )


def _is_read_only(request: HttpRequest) -> bool:
    """Return whether this is a GET or HEAD request to the lab API or S3.

    Other AWS services don't qualify, because there even a GET can change something.
    """
    if request.method not in ("GET", "HEAD"):
        return False
    if request.path.startswith(LAB_API_PREFIX):
        return True
    with suppress(AwsError):
        return read_credential_scope(request).service == "s3"
    return False


def _url_host(url: str) -> str:
    with suppress(ValueError):
        return urlsplit(url).netloc.lower()
    return ""


def _is_ip_address(host: str) -> bool:
    with suppress(ValueError):
        ipaddress.ip_address(host)
        return True
    return False


def _is_in_domains(host: str, domains: Iterable[str]) -> bool:
    return any(host == domain or host.endswith(f".{domain}") for domain in domains)


def _loopback_host_names() -> Iterator[str]:
    """Yield the loopback names in the hosts file, such as those from `aurora-lab hosts`. Only root can add any."""
    with suppress(OSError):
        for line in HOSTS_FILE.read_text(encoding="utf-8", errors="replace").splitlines():
            address, *names = line.partition("#")[0].lower().split() or [""]
            if address == "::1" or address.startswith("127."):
                yield from names


class GuestList:
    """The users, host names and web origins that the owner allows in the home's file `guests`.

        user bob                       another user of this machine, by name or number
        user *                         every user, even one who can't be identified
        host aurora.example.net        a name under which a proxy or a container reaches the region
        page http://localhost:3000     a web page's origin

    The file is read for each request that needs it, so a change takes effect at once. Without it, there are no
    guests.
    """

    def __init__(self, file: Path | None = None, *, allow_short_names: bool = False) -> None:
        """`allow_short_names` also allows host names without a dot. Containers use them, and web pages can't."""
        self._file = file
        self._allow_short_names = allow_short_names

    def allows_user(self, uid: int) -> bool:
        names = () if uid == UNKNOWN_UID else (str(uid), user_name(uid))
        return not self._read_entries("user").isdisjoint({"*", *names})

    def allows_host(self, name: str) -> bool:
        """Return whether the name or a parent domain is allowed. S3 prepends bucket names."""
        is_short = "." not in name
        return (self._allow_short_names and is_short) or _is_in_domains(name, self._read_entries("host"))

    def allows_origin(self, origin: str) -> bool:
        return origin.lower() in self._read_entries("page")

    def _read_entries(self, kind: str) -> set[str]:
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
        for fields in lines:
            if fields and (len(fields) != 2 or fields[0] not in GUEST_KINDS):
                log.warning(
                    "%s: ignoring the line %r: expected one of %s, followed by a name",
                    self._file,
                    " ".join(fields),
                    ", ".join(GUEST_KINDS),
                )
        entries = {fields[1].rstrip("/") for fields in lines if len(fields) == 2 and fields[0] == kind}
        return entries if kind == "user" else {name.lower() for name in entries}

"""The region's certificate authority, against which clients verify the endpoints, as with AWS's bundle.

One server certificate serves every instance, because its names are wildcards: one label for the name, then
the region's own labels (FACTS 3.5). The router also uses it for refusals. If the wildcards don't cover a name
(a typing error, an endpoint copied from a tutorial), the authority signs a certificate at once, so that the
client can read that the name is unknown.

The CA may only sign for `rds.amazonaws.com`, `on.aws` (where DSQL's endpoints are) and this machine (name
constraints), so clients that trust it trust it for nothing else.
"""

from __future__ import annotations

import datetime
import hashlib
import ipaddress
import json
import os
import ssl
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from aurora_lab.emulator.endpoints.names import DOMAIN, DSQL_DOMAIN, dsql_domain, normal
from aurora_lab.emulator.endpoints.refusal import refusal_context

CA_IDENTIFIER = "rds-ca-rsa2048-g1"
"""The default certificate authority's name in the API (FACTS 3.23)."""

CA_LIFE = datetime.timedelta(days=40 * 365)
SERVER_LIFE = datetime.timedelta(days=3 * 365)
"""The life of a server certificate that is not rotated without a restart (FACTS 3.25)."""
RENEW_BEFORE = datetime.timedelta(days=90)
"""A certificate that ends sooner than this is made again when the region starts."""

LABEL_PREFIXES = ("", "cluster-", "cluster-ro-", "cluster-custom-", "proxy-")
LOOPBACK = ipaddress.IPv4Network("127.0.0.0/8")
ROUTER_ADDRESSES = tuple(LOOPBACK[number] for number in range(1, 33))
"""The router's possible addresses. A client that uses an address as its host gets a readable refusal."""

SIGNS_FOR = (DOMAIN, DSQL_DOMAIN, "localhost")
"""The domains that the CA may sign for. All Regions of a lab have the same, because they share the CA."""

_CONTEXTS_KEPT = 32

SPARE = "authority"

if TYPE_CHECKING:
    from aurora_lab.emulator.endpoints import signing


@dataclass(frozen=True, slots=True)
class CaCertificate:
    """The certificate authority's description in the API (DescribeCertificates)."""

    identifier: str
    thumbprint: str
    """SHA-1 of the certificate, in hexadecimal, lower case."""
    valid_from: datetime.datetime
    valid_till: datetime.datetime


@dataclass(frozen=True, slots=True)
class Life:
    """When a certificate may be used. If that begins in the future, the machine's clock was ahead."""

    begin: datetime.datetime
    renew: datetime.datetime

    def __contains__(self, now: datetime.datetime) -> bool:
        return self.begin <= now < self.renew


NEVER = Life(*[datetime.datetime.min.replace(tzinfo=datetime.UTC)] * 2)


class Authority:
    """The certificate files of a region in `folder`.

    `dns_id` and `region` are the labels in its endpoints' names, `also` has its servers' other names. With
    `root`, it signs with the CA in that folder, and has none of its own. `now` returns the time in UTC.
    """

    def __init__(
        self,
        folder: Path,
        dns_id: str,
        region: str,
        now: Callable[[], datetime.datetime] = lambda: datetime.datetime.now(datetime.UTC),
        *,
        also: tuple[str, ...] = (),
        root: Path | None = None,
    ) -> None:
        self.folder = folder
        self._also = also
        self._root = root or folder
        self.dns_id = dns_id
        self.region = region
        self._now = now
        self._lock = threading.Lock()
        self._contexts: dict[str, ssl.SSLContext] = {}

    @property
    def ca_file(self) -> Path:
        """The CA certificate, which AWS calls the global bundle (FACTS 3.24)."""
        return self._root / "global-bundle.pem"

    @property
    def certificate(self) -> Path:
        """The server certificate of every instance."""
        return self.folder / "server.crt"

    @property
    def key(self) -> Path:
        return self.folder / "server.key"

    @property
    def ca_key(self) -> Path:
        return self._root / "ca.key"

    def names(self) -> tuple[str, ...]:
        """The DNS names in the server certificate."""
        clusters = (f"*.{prefix}{self.dns_id}.{self.region}.{DOMAIN}" for prefix in LABEL_PREFIXES)
        proxies = f"*.endpoint.proxy-{self.dns_id}.{self.region}.{DOMAIN}"
        return (*clusters, proxies, f"*.{dsql_domain(self.region)}", *self._also)

    def ensure(self) -> bool:
        """Make certificates that are missing, about to end, or for other names. Returns whether any was made.

        Each file is replaced by rename, and a certificate after its key: after a `kill -9` at any point, the
        next call completes the set. As long as the CA stays, clients with its file keep working. Raises
        OSError if the folder isn't writable.
        """
        with self._lock:
            self.folder.mkdir(mode=0o755, parents=True, exist_ok=True)
            if self._checked():
                return False
            now = self._now()
            made = False
            ca = self._life_of(self.ca_file, self.ca_key, frozenset(SIGNS_FOR))
            if now not in ca:
                made, ca = True, self._make_ca(now)
            own = self._life_of(self.certificate, self.key, frozenset(self.names()))
            if made or now not in own:
                made, own = True, self._make_server(now)
                self._contexts.clear()
            self._note_checked(Life(max(ca.begin, own.begin), min(ca.renew, own.renew)))
            return made

    def ensure_apart(self) -> None:
        """As `ensure`, in a separate process: making certificates takes 15 MB, but only once in three years.

        Raises OSError if that process fails.
        """
        if self._checked():
            return
        places = [str(self.folder), self.dns_id, self.region, str(self._root), *self._also]
        command = [sys.executable, "-P", "-m", "aurora_lab.emulator.endpoints.certificates", *places]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if done.returncode:
            last = (done.stderr.strip().splitlines() or ["no reason given"])[-1]
            raise OSError(f"the certificates in {self.folder} could not be made: {last}")

    def describe(self) -> CaCertificate:
        """The certificate authority in the API. `ensure` must have run."""
        from aurora_lab.emulator.endpoints import signing  # noqa: PLC0415  (it takes 10 MB)

        pem = self.ca_file.read_bytes()
        found = signing.facts(signing.Pair(pem, self.ca_key.read_bytes()), pem)
        return CaCertificate(CA_IDENTIFIER, found.thumbprint, found.valid_from, found.valid_till)

    def context_for(self, server_name: str | None) -> ssl.SSLContext:
        """A TLS context for refusing a client, with a certificate for the `server_name` that it asked for.

        None stands for a client that sent no host name: it may have used an address of this machine. Names
        that this CA can't sign for get the servers' certificate.
        """
        name = normal(server_name or "localhost")
        known = name.partition(".")[2] in {pattern.removeprefix("*.") for pattern in self.names()}
        signable = name == "localhost" or name.endswith(tuple(f".{domain}" for domain in SIGNS_FOR))
        key = name if signable and not known else ""
        with self._lock:
            if key not in self._contexts:
                if len(self._contexts) >= _CONTEXTS_KEPT:
                    self._contexts.clear()
                self._contexts[key] = self._new_context(key)
            return self._contexts[key]

    def _new_context(self, name: str) -> ssl.SSLContext:
        if not name:
            return refusal_context(self.certificate, self.key)
        from aurora_lab.emulator.endpoints import signing  # noqa: PLC0415  (it takes 10 MB)

        addresses = ROUTER_ADDRESSES if name == "localhost" else ()
        try:
            pair = signing.make_server(self._ca(), (name,), SERVER_LIFE, self._now(), addresses=addresses)
        except ValueError:  # no certificate can have this name
            return refusal_context(self.certificate, self.key)
        # OpenSSL reads certificates from files only.
        with tempfile.TemporaryDirectory(prefix="aurora-lab-") as folder:
            crt, pem = Path(folder) / "crt", Path(folder) / "key"
            crt.write_bytes(pair.certificate)
            pem.write_bytes(pair.key)
            return refusal_context(crt, pem)

    # A digest identifies files that were checked before, so that a later start needn't read them.

    def _checked(self) -> bool:
        """Whether the files are those that were checked, for these names, and still valid."""
        try:
            found = json.loads((self.folder / "checked.json").read_text(encoding="utf-8"))
            life = Life(*(datetime.datetime.fromisoformat(found[name]) for name in ("begin", "renew")))
            return bool(
                found["digest"] == self._digest()
                and found["names"] == list(self.names())
                and self._now() in life
            )
        except (OSError, ValueError, KeyError, TypeError):
            return False

    def _note_checked(self, life: Life) -> None:
        good = {"begin": life.begin.isoformat(), "renew": life.renew.isoformat()}
        text = json.dumps({"digest": self._digest(), "names": self.names(), **good})
        _write(self.folder / "checked.json", text.encode(), 0o600)

    def _digest(self) -> str:
        digest = hashlib.sha256()
        for path in (self.ca_file, self.ca_key, self.certificate, self.key):
            digest.update(hashlib.sha256(path.read_bytes()).digest())
        return digest.hexdigest()

    def _life_of(self, certificate: Path, key: Path, names: frozenset[str]) -> Life:
        """When a certificate is valid: never if it or its key is unusable, or `names` are not in it."""
        from aurora_lab.emulator.endpoints import signing  # noqa: PLC0415  (it takes 10 MB)

        try:
            pair = signing.Pair(certificate.read_bytes(), key.read_bytes())
            found = signing.facts(pair, self.ca_file.read_bytes())
        except (OSError, ValueError):
            return NEVER
        return _life(found) if names <= found.names else NEVER

    def _ca(self) -> signing.Pair:
        from aurora_lab.emulator.endpoints import signing  # noqa: PLC0415  (it takes 10 MB)

        return signing.Pair(self.ca_file.read_bytes(), self.ca_key.read_bytes())

    def _make_ca(self, now: datetime.datetime) -> Life:
        from aurora_lab.emulator.endpoints import signing  # noqa: PLC0415  (it takes 10 MB)

        name = f"Aurora Lab {self.region} Root CA RSA2048 G1"
        pair = signing.make_ca(name, SIGNS_FOR, LOOPBACK, CA_LIFE, now)
        _write(self.ca_key, pair.key, 0o600)
        _write(self.ca_file, pair.certificate, 0o644)
        return _life(signing.facts(pair, pair.certificate))

    def _make_server(self, now: datetime.datetime) -> Life:
        from aurora_lab.emulator.endpoints import signing  # noqa: PLC0415  (it takes 10 MB)

        pair = signing.make_server(self._ca(), self.names(), SERVER_LIFE, now)
        _write(self.key, pair.key, 0o600)
        _write(self.certificate, pair.certificate, 0o644)
        return _life(signing.facts(pair, self.ca_file.read_bytes()))


def _life(found: signing.Facts) -> Life:
    return Life(found.valid_from, found.valid_till - RENEW_BEFORE)


def main(arguments: Sequence[str]) -> None:
    """The program that `ensure_apart` starts."""
    folder, dns_id, region, root, *also = arguments
    Authority(Path(folder), dns_id, region, also=tuple(also), root=Path(root)).ensure()


def make_spare(folder: Path, region: str) -> None:
    """Make a CA for regions that live for minutes: its key takes longer than the rest of their start."""
    Authority(folder / SPARE, "spare", region).ensure()


def take_spare(folder: Path, certificates: Path) -> None:
    """Give a region the CA of `make_spare`, if there is one; otherwise it makes its own."""
    found = Authority(folder / SPARE, "", "")
    if found.ca_file.exists():
        own = Authority(certificates, "", "")
        certificates.mkdir(mode=0o755, parents=True, exist_ok=True)
        _write(own.ca_key, found.ca_key.read_bytes(), 0o600)
        _write(own.ca_file, found.ca_file.read_bytes(), 0o644)


def _write(path: Path, content: bytes, mode: int) -> None:
    """Write a file by rename, with no more rights than `mode` at any time.

    It isn't flushed, because `ensure` replaces files that a power cut has damaged.
    """
    handle, temporary = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}-")
    try:
        with os.fdopen(handle, "wb") as file:
            file.write(content)
        Path(temporary).chmod(mode)
        Path(temporary).replace(path)
    except BaseException:
        Path(temporary).unlink(missing_ok=True)
        raise


if __name__ == "__main__":
    main(sys.argv[1:])

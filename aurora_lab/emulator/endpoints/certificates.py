"""The region's certificate authority (CA). Clients verify endpoints against it, as with AWS's CA bundle.

All instances share one server certificate, whose wildcard names cover every endpoint of the region (FACTS 3.5). The
router also uses it to refuse TLS clients. If the wildcards don't cover a name (a typo, or an endpoint copied from a
tutorial), the CA signs a certificate on the spot, so that the client can read the error about the unknown name.

Name constraints limit the CA to `rds.amazonaws.com`, `on.aws` (DSQL's endpoints) and this machine, so clients that
trust this CA won't accept its certificates for any other host.
"""

import datetime
import hashlib
import ipaddress
import json
import ssl
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.emulator.endpoints.names import DSQL_DOMAIN, RDS_DOMAIN, dsql_domain, normalize_host
from aurora_lab.emulator.endpoints.refusal import create_refusal_context
lazy from aurora_lab.emulator.endpoints import signing

CA_LIFETIME = datetime.timedelta(days=40 * 365)
SERVER_LIFETIME = datetime.timedelta(days=3 * 365)
"""The lifetime of a server certificate on AWS, if rotating it requires a restart (FACTS 3.25)."""
RENEW_BEFORE = datetime.timedelta(days=90)
"""A certificate that expires within this time is renewed when the region starts."""

LABEL_PREFIXES = ("", "cluster-", "cluster-ro-", "cluster-custom-", "proxy-")
LOOPBACK_NETWORK = ipaddress.IPv4Network("127.0.0.0/8")
ROUTER_ADDRESSES = tuple(LOOPBACK_NETWORK[number] for number in range(1, 33))
"""The router's possible addresses. The certificate for localhost covers them, so that a client that connects by IP
address can read the refusal.
"""

PERMITTED_DOMAINS = (RDS_DOMAIN, DSQL_DOMAIN, "localhost")
"""The domains that the CA may sign for. They are the same in all of a lab's Regions, which share one CA."""

_MAX_CACHED_CONTEXTS = 32

SHARED_CA_FOLDER = "authority"


@dataclass(frozen=True, slots=True)
class UsablePeriod:
    """The time from a certificate's start until it is due for renewal.

    A start in the future means that the machine's clock was ahead when the certificate was issued.
    """

    valid_from: datetime.datetime
    renew_at: datetime.datetime

    def __contains__(self, now: datetime.datetime) -> bool:
        return self.valid_from <= now < self.renew_at


NEVER_USABLE = UsablePeriod(*[datetime.datetime.min.replace(tzinfo=datetime.UTC)] * 2)


class CertificateAuthority:
    """Manages a region's CA and server certificate in `folder`."""

    def __init__(
        self,
        folder: Path,
        dns_id: str,
        region: str,
        now: Callable[[], datetime.datetime] = lambda: datetime.datetime.now(datetime.UTC),
        *,
        extra_names: tuple[str, ...] = (),
        ca_folder: Path | None = None,
    ) -> None:
        """`dns_id` and `region` are the labels in the endpoints' names.

        `extra_names` are added to the server certificate. With `ca_folder`, the CA in that folder is used instead of
        a new one. `now` returns the time in UTC.
        """
        self.folder = folder
        self._extra_names = extra_names
        self._ca_folder = ca_folder or folder
        self.dns_id = dns_id
        self.region = region
        self._now = now
        self._lock = threading.Lock()
        self._contexts: dict[str, ssl.SSLContext] = {}

    @property
    def ca_file(self) -> Path:
        """The CA certificate, which AWS calls the global bundle (FACTS 3.24)."""
        return self._ca_folder / "global-bundle.pem"

    @property
    def certificate(self) -> Path:
        """The server certificate of every instance."""
        return self.folder / "server.crt"

    @property
    def key(self) -> Path:
        return self.folder / "server.key"

    @property
    def ca_key(self) -> Path:
        return self._ca_folder / "ca.key"

    def server_names(self) -> tuple[str, ...]:
        """Return the DNS names that the server certificate must cover."""
        clusters = (f"*.{prefix}{self.dns_id}.{self.region}.{RDS_DOMAIN}" for prefix in LABEL_PREFIXES)
        proxies = f"*.endpoint.proxy-{self.dns_id}.{self.region}.{RDS_DOMAIN}"
        return (*clusters, proxies, f"*.{dsql_domain(self.region)}", *self._extra_names)

    def ensure_certificates(self) -> bool:
        """Create or renew certificates that are missing, expiring or have the wrong names. Return True if any were.

        Each file is replaced atomically, each key before its certificate, so the next call completes the set after a
        `kill -9` at any point. Clients keep working as long as the CA isn't replaced. Raise OSError if the folder
        isn't writable.
        """
        with self._lock:
            self.folder.mkdir(mode=0o755, parents=True, exist_ok=True)
            if self._is_verified():
                return False
            now = self._now()
            created = False
            ca_period = self._read_usable_period(self.ca_file, self.ca_key, frozenset(PERMITTED_DOMAINS))
            if now not in ca_period:
                created = True
                ca_period = self._create_ca(now)
            server_period = self._read_usable_period(
                self.certificate, self.key, frozenset(self.server_names())
            )
            if created or now not in server_period:
                created = True
                server_period = self._create_server_certificate(now)
                self._contexts.clear()
            self._record_verified(
                UsablePeriod(
                    max(ca_period.valid_from, server_period.valid_from),
                    min(ca_period.renew_at, server_period.renew_at),
                )
            )
            return created

    def ensure_in_subprocess(self) -> None:
        """Run `ensure_certificates` in a subprocess. Raise OSError if the subprocess fails.

        Creating certificates takes 15 MB of memory, which the region would otherwise hold for a task that is needed
        only every three years.
        """
        if f"{__package__}.signing" in sys.modules:  # A hub's fork server has loaded it for all its regions.
            self.ensure_certificates()
        if self._is_verified():
            return
        arguments = [str(self.folder), self.dns_id, self.region, str(self._ca_folder), *self._extra_names]
        command = [sys.executable, "-P", "-m", "aurora_lab.emulator.endpoints.certificates", *arguments]
        result = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        if result.returncode:
            last_line = (result.stderr.strip().splitlines() or ["no reason given"])[-1]
            raise OSError(f"the certificates in {self.folder} could not be created: {last_line}")

    def tls_context(self, server_name: str | None) -> ssl.SSLContext:
        """Return a TLS context for refusing a client, with a certificate that is valid for `server_name`.

        None means that the client sent no host name, so it may have used an IP address of this machine. For names
        that the CA can't sign for, the regular server certificate is used.
        """
        name = normalize_host(server_name or "localhost")
        is_covered = name.partition(".")[2] in {pattern.removeprefix("*.") for pattern in self.server_names()}
        can_sign = name == "localhost" or name.endswith(tuple(f".{domain}" for domain in PERMITTED_DOMAINS))
        cache_key = name if can_sign and not is_covered else ""
        with self._lock:
            if cache_key not in self._contexts:
                if len(self._contexts) >= _MAX_CACHED_CONTEXTS:
                    self._contexts.clear()
                self._contexts[cache_key] = self._create_context(cache_key)
            return self._contexts[cache_key]

    def _create_context(self, name: str) -> ssl.SSLContext:
        if not name:
            return create_refusal_context(self.certificate, self.key)
        addresses = ROUTER_ADDRESSES if name == "localhost" else ()
        try:
            pair = signing.create_server_certificate(
                self._read_ca(), (name,), SERVER_LIFETIME, self._now(), addresses=addresses
            )
        except ValueError:  # the name isn't valid in a certificate
            return create_refusal_context(self.certificate, self.key)
        # OpenSSL reads certificates from files only.
        with tempfile.TemporaryDirectory(prefix="aurora-lab-") as folder:
            certificate_file = Path(folder) / "crt"
            key_file = Path(folder) / "key"
            certificate_file.write_bytes(pair.certificate)
            key_file.write_bytes(pair.key)
            return create_refusal_context(certificate_file, key_file)

    def _is_verified(self) -> bool:
        """Return whether these files were verified before, for the same names, and are still valid.

        A stored digest identifies them, so that a later start needn't parse them.
        """
        try:
            record = json.loads((self.folder / "checked.json").read_text(encoding="utf-8"))
            period = UsablePeriod(
                *(datetime.datetime.fromisoformat(record[name]) for name in ("begin", "renew"))
            )
            return bool(
                record["digest"] == self._digest()
                and record["names"] == list(self.server_names())
                and self._now() in period
            )
        except OSError, ValueError, KeyError, TypeError:
            return False

    def _record_verified(self, period: UsablePeriod) -> None:
        dates = {"begin": period.valid_from.isoformat(), "renew": period.renew_at.isoformat()}
        text = json.dumps({"digest": self._digest(), "names": self.server_names(), **dates})
        write_atomically(self.folder / "checked.json", text.encode(), mode=0o600)

    def _digest(self) -> str:
        digest = hashlib.sha256()
        for path in (self.ca_file, self.ca_key, self.certificate, self.key):
            digest.update(hashlib.sha256(path.read_bytes()).digest())
        return digest.hexdigest()

    def _read_usable_period(self, certificate: Path, key: Path, names: frozenset[str]) -> UsablePeriod:
        """Return `NEVER_USABLE` if the certificate or its key is invalid, or if it doesn't cover `names`."""
        try:
            pair = signing.CertificatePair(certificate.read_bytes(), key.read_bytes())
            info = signing.inspect_certificate(pair, self.ca_file.read_bytes())
        except OSError, ValueError:
            return NEVER_USABLE
        return _usable_period(info) if names <= info.names else NEVER_USABLE

    def _read_ca(self) -> signing.CertificatePair:
        return signing.CertificatePair(self.ca_file.read_bytes(), self.ca_key.read_bytes())

    def _create_ca(self, now: datetime.datetime) -> UsablePeriod:
        name = f"Aurora Lab {self.region} Root CA RSA2048 G1"
        pair = signing.create_ca_certificate(name, PERMITTED_DOMAINS, LOOPBACK_NETWORK, CA_LIFETIME, now)
        # No file here needs an fsync, because `ensure_certificates` replaces those that a power cut has damaged.
        write_atomically(self.ca_key, pair.key, mode=0o600)
        write_atomically(self.ca_file, pair.certificate, mode=0o644)
        return _usable_period(signing.inspect_certificate(pair, pair.certificate))

    def _create_server_certificate(self, now: datetime.datetime) -> UsablePeriod:
        pair = signing.create_server_certificate(self._read_ca(), self.server_names(), SERVER_LIFETIME, now)
        write_atomically(self.key, pair.key, mode=0o600)
        write_atomically(self.certificate, pair.certificate, mode=0o644)
        return _usable_period(signing.inspect_certificate(pair, self.ca_file.read_bytes()))


def _usable_period(info: signing.CertificateInfo) -> UsablePeriod:
    return UsablePeriod(info.valid_from, info.valid_till - RENEW_BEFORE)


def main(arguments: Sequence[str]) -> None:
    """The entry point of the subprocess that `ensure_in_subprocess` starts."""
    folder, dns_id, region, ca_folder, *extra_names = arguments
    CertificateAuthority(
        Path(folder), dns_id, region, extra_names=tuple(extra_names), ca_folder=Path(ca_folder)
    ).ensure_certificates()


def create_shared_ca(folder: Path, region: str) -> None:
    """Create a CA for short-lived regions to share, since generating a CA key would dominate their startup time."""
    CertificateAuthority(folder / SHARED_CA_FOLDER, "spare", region).ensure_certificates()


def copy_shared_ca(folder: Path, certificates: Path) -> None:
    """Copy the CA from `create_shared_ca` into a region's `certificates` folder, if that CA exists."""
    source = CertificateAuthority(folder / SHARED_CA_FOLDER, "", "")
    if source.ca_file.exists():
        destination = CertificateAuthority(certificates, "", "")
        certificates.mkdir(mode=0o755, parents=True, exist_ok=True)
        write_atomically(destination.ca_key, source.ca_key.read_bytes(), mode=0o600)
        write_atomically(destination.ca_file, source.ca_file.read_bytes(), mode=0o644)


if __name__ == "__main__":
    main(sys.argv[1:])

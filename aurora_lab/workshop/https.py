"""The hub's certificate, and what the projected page says about it."""

import socket
from datetime import UTC, datetime, timedelta
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import psutil
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.emulator.endpoints.signing import create_ca_certificate, create_server_certificate

LIFETIME = timedelta(days=800)
"""Safari refuses more than 825 days."""
RENEW_BEFORE = timedelta(days=30)


def is_loopback(url: str) -> bool:
    return urlsplit(url).hostname in {"127.0.0.1", "localhost", "::1"} or url.startswith("http+unix:")


def ensure_certificate(folder: Path) -> tuple[str, str]:
    """Return the files of a certificate for this machine, and of its key.

    It is kept while it lasts, because each browser that has accepted it would warn again about another.
    """
    certificate = folder / "generated-certificate.pem"
    key = folder / "generated-key.pem"
    now = datetime.now(UTC)
    if not (
        key.exists()
        and certificate.exists()
        and x509.load_pem_x509_certificate(certificate.read_bytes()).not_valid_after_utc > now + RENEW_BEFORE
    ):
        names = ["localhost", socket.gethostname()]
        addresses = [
            IPv4Address(each.address)
            for interface in psutil.net_if_addrs().values()
            for each in interface
            if each.family == socket.AF_INET
        ]
        # The authority's key isn't stored, so whoever trusts it trusts only this one certificate.
        authority = create_ca_certificate("Aurora workshop", names, IPv4Network("0.0.0.0/0"), LIFETIME, now)
        pair = create_server_certificate(authority, names, LIFETIME, now, addresses=addresses)
        certificate.unlink(missing_ok=True)
        write_atomically(key, pair.key, mode=0o600)
        write_atomically(certificate, pair.certificate + authority.certificate)
    return str(certificate), str(key)


def describe_certificate(config: Any, pem: str | None) -> str:
    """If the certificate is self-made, have the projected page announce the browsers' warning.

    Return the fingerprint by which learners can verify it, or "". Call it after `configure_class`.
    """
    if not pem:
        return ""
    certificate = x509.load_pem_x509_certificate(pem.encode())
    is_generated = "O=Aurora Lab" in certificate.issuer.rfc4514_string()
    is_self_made = is_generated or certificate.issuer == certificate.subject
    fingerprint = certificate.fingerprint(SHA256()).hex(" ").upper() if is_self_made else ""
    config.JupyterHub.services[0]["environment"]["CLASS_FINGERPRINT"] = fingerprint
    return fingerprint

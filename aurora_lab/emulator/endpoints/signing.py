"""Makes and reads certificates, in PEM. Apart from everything else, because it takes 10 MB of memory.

It is only imported when a certificate is made or read, which a restarted region needn't do.
"""

from __future__ import annotations

import datetime
import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

_Address = ipaddress.IPv4Address | ipaddress.IPv6Address
_PrivateKey = rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey
_PublicKey = rsa.RSAPublicKey | ec.EllipticCurvePublicKey


@dataclass(frozen=True, slots=True)
class Pair:
    """A certificate and its private key."""

    certificate: bytes
    key: bytes


@dataclass(frozen=True, slots=True)
class Facts:
    names: frozenset[str]
    """The certificate's DNS names; for an authority, the domains that it may sign for."""
    valid_from: datetime.datetime
    valid_till: datetime.datetime
    thumbprint: str
    """SHA-1, in hexadecimal, lower case."""


def make_ca(
    name: str,
    domains: Sequence[str],
    network: ipaddress.IPv4Network,
    life: datetime.timedelta,
    now: datetime.datetime,
) -> Pair:
    """A certificate authority that may sign for `domains` and the addresses of `network` only."""
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    subject = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATION_NAME, "Aurora Lab"),
            x509.NameAttribute(NameOID.COMMON_NAME, name),
        ]
    )
    allowed = [*map(x509.DNSName, domains), x509.IPAddress(network)]
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    certificate = (
        _builder(key.public_key(), subject, subject, life, now)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(ca=True), critical=True)
        .add_extension(x509.NameConstraints(allowed, None), critical=True)
        .add_extension(identifier, critical=False)
        .sign(key, hashes.SHA256())
    )
    return _pair(certificate, key)


def make_server(
    ca: Pair,
    names: Sequence[str],
    life: datetime.timedelta,
    now: datetime.datetime,
    *,
    addresses: Sequence[_Address] = (),
) -> Pair:
    """A server certificate signed by the CA. Raises ValueError for a name that no certificate can hold.

    Its key is on an elliptic curve: an RSA key takes a thousand times as long to make, and the server twenty
    times as long to sign each connection's handshake.
    """
    authority, ca_key = x509.load_pem_x509_certificate(ca.certificate), _private_key(ca.key)
    key = ec.generate_private_key(ec.SECP256R1())
    alternative = [*map(x509.DNSName, names), *map(x509.IPAddress, addresses)]
    subject = x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, "Aurora Lab")])
    certificate = (
        _builder(key.public_key(), subject, authority.subject, life, now)
        .add_extension(x509.SubjectAlternativeName(alternative), critical=True)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(ca=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False
        )
        .sign(ca_key, hashes.SHA256())
    )
    return _pair(certificate, key)


def facts(pair: Pair, ca: bytes) -> Facts:
    """A certificate's content. Raises ValueError if it is invalid, or doesn't match its key or this CA."""
    try:
        found = x509.load_pem_x509_certificate(pair.certificate)
        found.verify_directly_issued_by(x509.load_pem_x509_certificate(ca))
        same = _private_key(pair.key).public_key() == found.public_key()
    except (TypeError, InvalidSignature) as error:
        raise ValueError(f"no certificate of this authority: {error}") from error
    if not same:
        raise ValueError("certificate and key do not belong together")
    names = _names(found)
    thumbprint = found.fingerprint(hashes.SHA1()).hex()
    return Facts(names, found.not_valid_before_utc, found.not_valid_after_utc, thumbprint)


def _names(certificate: x509.Certificate) -> frozenset[str]:
    extensions = certificate.extensions
    try:
        alternative = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        return frozenset(alternative.get_values_for_type(x509.DNSName))
    except x509.ExtensionNotFound:
        pass
    try:
        allowed = extensions.get_extension_for_class(x509.NameConstraints).value.permitted_subtrees or []
        return frozenset(each.value for each in allowed if isinstance(each, x509.DNSName))
    except x509.ExtensionNotFound:
        return frozenset()


def _builder(
    key: _PublicKey, subject: x509.Name, issuer: x509.Name, life: datetime.timedelta, now: datetime.datetime
) -> x509.CertificateBuilder:
    # Valid from a day ago, because the clock of a container or virtual machine may be behind.
    begin = now - datetime.timedelta(days=1)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(begin)
        .not_valid_after(begin + life)
    )


def _usage(*, ca: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=True,
        key_encipherment=not ca,
        key_cert_sign=ca,
        crl_sign=ca,
        content_commitment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _private_key(pem: bytes) -> _PrivateKey:
    # The full check of an RSA key takes 50 ms, too long for a refused client, and the file is the lab's.
    key = serialization.load_pem_private_key(pem, None, unsafe_skip_rsa_key_validation=True)
    if not isinstance(key, _PrivateKey):
        raise TypeError("neither an RSA key nor one on an elliptic curve")
    return key


def _pair(certificate: x509.Certificate, key: _PrivateKey) -> Pair:
    return Pair(
        certificate.public_bytes(serialization.Encoding.PEM),
        key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        ),
    )

"""Creates and inspects X.509 certificates in PEM format.

This is a separate module because importing `cryptography` takes 10 MB of memory. It is imported only to create or
inspect a certificate, which a restarted region doesn't need to do.
"""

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
class CertificatePair:
    """A certificate and its private key."""

    certificate: bytes
    key: bytes


@dataclass(frozen=True, slots=True)
class CertificateInfo:
    names: frozenset[str]
    """The certificate's DNS names. For a CA, the domains that it may sign for."""
    valid_from: datetime.datetime
    valid_till: datetime.datetime


def create_ca_certificate(
    name: str,
    domains: Sequence[str],
    network: ipaddress.IPv4Network,
    lifetime: datetime.timedelta,
    now: datetime.datetime,
) -> CertificatePair:
    """Create a self-signed CA that may sign only for `domains` and the addresses in `network`."""
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    subject = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATION_NAME, "Aurora Lab"),
            x509.NameAttribute(NameOID.COMMON_NAME, name),
        ]
    )
    permitted = [*map(x509.DNSName, domains), x509.IPAddress(network)]
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    certificate = (
        _certificate_builder(key.public_key(), subject, subject, lifetime, now)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_key_usage(ca=True), critical=True)
        .add_extension(x509.NameConstraints(permitted, None), critical=True)
        .add_extension(identifier, critical=False)
        .sign(key, hashes.SHA256())
    )
    return _serialize_pair(certificate, key)


def create_server_certificate(
    ca: CertificatePair,
    names: Sequence[str],
    lifetime: datetime.timedelta,
    now: datetime.datetime,
    *,
    addresses: Sequence[_Address] = (),
) -> CertificatePair:
    """Create a server certificate signed by `ca`. Raise ValueError for a name that a certificate can't hold.

    It uses an elliptic-curve key. An RSA key takes a thousand times as long to generate, and twenty times as long to
    sign each TLS handshake.
    """
    authority = x509.load_pem_x509_certificate(ca.certificate)
    ca_key = _load_private_key(ca.key)
    key = ec.generate_private_key(ec.SECP256R1())
    alt_names = [*map(x509.DNSName, names), *map(x509.IPAddress, addresses)]
    subject = x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, "Aurora Lab")])
    certificate = (
        _certificate_builder(key.public_key(), subject, authority.subject, lifetime, now)
        .add_extension(x509.SubjectAlternativeName(alt_names), critical=True)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_key_usage(ca=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False
        )
        .sign(ca_key, hashes.SHA256())
    )
    return _serialize_pair(certificate, key)


def inspect_certificate(pair: CertificatePair, ca: bytes) -> CertificateInfo:
    """Return names and validity. Raise ValueError if the certificate is invalid or doesn't match its key or `ca`."""
    try:
        certificate = x509.load_pem_x509_certificate(pair.certificate)
        certificate.verify_directly_issued_by(x509.load_pem_x509_certificate(ca))
        key_matches = _load_private_key(pair.key).public_key() == certificate.public_key()
    except (TypeError, InvalidSignature) as error:
        raise ValueError(f"the certificate was not issued by this CA: {error}") from error
    if not key_matches:
        raise ValueError("the certificate does not match the private key")
    return CertificateInfo(
        _dns_names(certificate), certificate.not_valid_before_utc, certificate.not_valid_after_utc
    )


def _dns_names(certificate: x509.Certificate) -> frozenset[str]:
    extensions = certificate.extensions
    try:
        alt_names = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        return frozenset(alt_names.get_values_for_type(x509.DNSName))
    except x509.ExtensionNotFound:
        pass
    try:
        permitted = extensions.get_extension_for_class(x509.NameConstraints).value.permitted_subtrees or []
        return frozenset(subtree.value for subtree in permitted if isinstance(subtree, x509.DNSName))
    except x509.ExtensionNotFound:
        return frozenset()


def _certificate_builder(
    key: _PublicKey,
    subject: x509.Name,
    issuer: x509.Name,
    lifetime: datetime.timedelta,
    now: datetime.datetime,
) -> x509.CertificateBuilder:
    # Valid from a day ago, because the clock of a container or virtual machine may be behind.
    valid_from = now - datetime.timedelta(days=1)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(valid_from)
        .not_valid_after(valid_from + lifetime)
    )


def _key_usage(*, ca: bool) -> x509.KeyUsage:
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


def _load_private_key(pem: bytes) -> _PrivateKey:
    # Skip RSA key validation. It would add 50 ms to refusing a client, and the lab generated the key itself.
    key = serialization.load_pem_private_key(pem, None, unsafe_skip_rsa_key_validation=True)
    if not isinstance(key, _PrivateKey):
        raise TypeError("the key is neither an RSA key nor an elliptic-curve key")
    return key


def _serialize_pair(certificate: x509.Certificate, key: _PrivateKey) -> CertificatePair:
    return CertificatePair(
        certificate.public_bytes(serialization.Encoding.PEM),
        key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        ),
    )

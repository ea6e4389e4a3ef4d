"""The certificate authorities (CAs) of RDS.

The names and validity periods are AWS's, so commands that name a CA also work here. The region's server certificates
are signed by its own CA, whose bundle clients verify against. Responses therefore have no thumbprint, because AWS's
thumbprints would not match that bundle.
"""

import ssl
from datetime import UTC, datetime
from functools import lru_cache
from pathlib import Path
from typing import Final

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.schema.documents import REGION
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    invalid_parameter_combination,
    reject_filters,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Document

DEFAULT_AUTHORITY = "rds-ca-rsa2048-g1"
"""AWS's default CA since 2024-01-26 (FACTS 3.23)."""
# Each CA's name (FACTS 3.23), and the start and end of its validity. The dates are from the output of
# describe-certificates in the AWS CLI's documentation.
AUTHORITIES: Final = {
    "rds-ca-ecc384-g1": ("2021-05-24T22:06:59Z", "2121-05-24T23:06:59Z"),
    "rds-ca-rsa2048-g1": ("2021-05-24T21:59:00Z", "2061-05-24T22:59:00Z"),
    "rds-ca-rsa4096-g1": ("2021-05-24T22:03:20Z", "2121-05-24T23:03:20Z"),
}
AUTHORITY_NAMES: Final = tuple(AUTHORITIES)


def certificate_expiry(certificate: Path) -> str:
    """Return the expiry time of the server certificate in a PEM file. Raises OSError."""
    return _read_expiry(certificate, certificate.stat().st_mtime_ns)


@lru_cache(maxsize=32)
def _read_expiry(certificate: Path, _mtime_ns: int) -> str:
    # `ssl` has no public function for this, and `cryptography` would add 10 MB to every region.
    expiry = ssl.cert_time_to_seconds(ssl._ssl._test_decode_cert(certificate)["notAfter"])  # type: ignore[attr-defined]
    return f"{datetime.fromtimestamp(expiry, UTC):%Y-%m-%dT%H:%M:%SZ}"


class CertificateActions(Actions):
    def describe_certificates(
        self, *, CertificateIdentifier: str | None = None, Filters: Filters | None = None
    ) -> Document:
        """List all CAs, or the named one, ignoring case. Raises CertificateNotFound."""
        reject_filters(Filters)

        return {
            "DefaultCertificateForNewLaunches": self._find_override() or DEFAULT_AUTHORITY,
            "Certificates": [
                self._format_certificate(name)
                for name in AUTHORITY_NAMES
                if CertificateIdentifier is None or name == _normalize_authority_name(CertificateIdentifier)
            ],
        }

    def modify_certificates(
        self, *, CertificateIdentifier: str | None = None, RemoveCustomerOverride: bool | None = None
    ) -> Document:
        """Set or reset the CA for new instances. Raises CertificateNotFound, InvalidParameterCombination."""
        if (CertificateIdentifier is None) == (not RemoveCustomerOverride):
            raise invalid_parameter_combination(
                "Either CertificateIdentifier or RemoveCustomerOverride must be specified, and not both."
            )
        store = self.region.store
        if CertificateIdentifier is None:
            store.delete(REGION, "certificate-override")
            return {"Certificate": self._format_certificate(DEFAULT_AUTHORITY)}
        name = _normalize_authority_name(CertificateIdentifier)
        store.put(REGION, "certificate-override", {"CertificateIdentifier": name})
        return {"Certificate": self._format_certificate(name)}

    def _find_override(self) -> str | None:
        """Return the CA that the user has chosen for new instances, if any."""
        override = self.region.store.get(REGION, "certificate-override")
        return override["CertificateIdentifier"] if override else None

    def _format_certificate(self, name: str) -> Document:
        valid_from, valid_until = AUTHORITIES[name]

        response: Document = {
            "CertificateIdentifier": name,
            "CertificateType": "CA",
            "ValidFrom": valid_from,
            "ValidTill": valid_until,
            "CertificateArn": f"arn:aws:rds:{self.region.name}::cert:{name}",
            "CustomerOverride": name == self._find_override(),
        }
        if response["CustomerOverride"]:
            response["CustomerOverrideValidTill"] = valid_until
        return response


def _normalize_authority_name(name: str) -> str:
    if name.lower() not in AUTHORITY_NAMES:
        raise aws_error("CertificateNotFoundFault", f"Certificate not found: {name}")
    return name.lower()

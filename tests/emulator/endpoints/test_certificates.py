"""Tests the region's certificate authority: coverage of host names, renewal and repair of its files."""

import datetime
import ssl
import sys
from pathlib import Path

import pytest
from cryptography import x509

from aurora_lab.emulator.endpoints import signing
from aurora_lab.emulator.endpoints.certificates import (
    LOOPBACK_NETWORK,
    RENEW_BEFORE,
    SERVER_LIFETIME,
    CertificateAuthority,
    copy_shared_ca,
    create_shared_ca,
)

pytestmark = pytest.mark.extended

DNS_ID, REGION = "c7tj4example", "us-west-2"
DOMAIN = f"{DNS_ID}.{REGION}.rds.amazonaws.com"


def make_authority(
    folder: Path, clock_offset: datetime.timedelta = datetime.timedelta(), dns_id: str = DNS_ID
) -> CertificateAuthority:
    return CertificateAuthority(
        folder, dns_id, REGION, lambda: datetime.datetime.now(datetime.UTC) + clock_offset
    )


def read_files(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def verify_handshake(authority: CertificateAuthority, context: ssl.SSLContext, host: str) -> None:
    """Run a TLS handshake in memory with full verification. Raise ssl.SSLError if it fails."""
    client_in, client_out = ssl.MemoryBIO(), ssl.MemoryBIO()
    server = context.wrap_bio(client_out, client_in, server_side=True)
    client_context = ssl.create_default_context(cafile=str(authority.ca_file))
    client = client_context.wrap_bio(client_in, client_out, server_hostname=host)
    done: set[ssl.SSLObject] = set()
    while len(done) < 2:
        for side in (client, server):
            try:
                side.do_handshake()
                done.add(side)
            except ssl.SSLWantReadError:
                pass


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> CertificateAuthority:
    authority = make_authority(tmp_path_factory.mktemp("authority") / "certificates")
    assert authority.ensure_certificates()
    return authority


@pytest.mark.parametrize("label", ["", "cluster-", "cluster-ro-", "cluster-custom-", "proxy-"])
def test_server_certificate_matches_every_endpoint_kind_but_no_other_domain(
    authority: CertificateAuthority, label: str
) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.certificate, authority.key)
    verify_handshake(authority, context, f"shop-1.{label}{DOMAIN}")
    with pytest.raises(ssl.SSLCertVerificationError):
        verify_handshake(authority, context, f"a.shop-1.{label}{DOMAIN}")
    with pytest.raises(ssl.SSLCertVerificationError):
        verify_handshake(authority, context, f"shop-1.{label}other.{REGION}.rds.amazonaws.com")


@pytest.mark.parametrize(
    ("server_name", "host"),
    [
        (f"shop.cluster-{DOMAIN}", f"shop.cluster-{DOMAIN}"),
        ("shop.cluster-other.eu-west-1.rds.amazonaws.com", "shop.cluster-other.eu-west-1.rds.amazonaws.com"),
        (f"a.b.{DOMAIN}", f"a.b.{DOMAIN}"),
        (None, "127.0.0.1"),
        (None, "127.0.0.32"),
        ("localhost", "localhost"),
    ],
)
def test_tls_context_verifies_for_any_rds_or_local_host_name(
    authority: CertificateAuthority, server_name: str | None, host: str
) -> None:
    verify_handshake(authority, authority.tls_context(server_name), host)


@pytest.mark.parametrize("name", ["db.example.com", "a" * 80 + ".rds.amazonaws.com", "!.rds.amazonaws.com"])
def test_tls_context_for_foreign_or_invalid_name_fails_verification(
    authority: CertificateAuthority, name: str
) -> None:
    with pytest.raises(ssl.SSLError):
        verify_handshake(authority, authority.tls_context(name), "db.example.com")


def test_tls_context_cache_is_case_insensitive_and_bounded(authority: CertificateAuthority) -> None:
    first = authority.tls_context("x0.rds.amazonaws.com")
    assert authority.tls_context("X0.rds.amazonaws.com") is first
    for number in range(40):
        authority.tls_context(f"x{number}.rds.amazonaws.com")
    assert len(authority._contexts) <= 32


def test_ca_name_constraints_permit_only_aws_and_loopback(authority: CertificateAuthority) -> None:
    ca = x509.load_pem_x509_certificate(authority.ca_file.read_bytes())
    constraints = ca.extensions.get_extension_for_class(x509.NameConstraints)
    assert constraints.critical
    assert {str(name.value) for name in constraints.value.permitted_subtrees or ()} == {
        "rds.amazonaws.com",
        "on.aws",
        "localhost",
        "127.0.0.0/8",
    }


def test_ca_with_outdated_name_constraints_is_regenerated(tmp_path: Path) -> None:
    authority = make_authority(tmp_path)
    authority.ensure_certificates()
    now, lifetime = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=9999)
    old = signing.create_ca_certificate(
        "old", ("rds.amazonaws.com", "localhost"), LOOPBACK_NETWORK, lifetime, now
    )
    authority.ca_file.write_bytes(old.certificate)
    authority.ca_key.write_bytes(old.key)
    assert authority.ensure_certificates()
    assert authority.ca_file.read_bytes() != old.certificate
    assert not authority.ensure_certificates()


def test_keys_have_mode_600_and_certificates_644(authority: CertificateAuthority) -> None:
    modes = {path.name: path.stat().st_mode & 0o777 for path in authority.folder.iterdir()}
    private, public = 0o600, 0o644
    assert modes == {
        "ca.key": private,
        "server.key": private,
        "checked.json": private,
        "server.crt": public,
        "global-bundle.pem": public,
    }


def test_valid_certificates_are_not_regenerated(tmp_path: Path) -> None:
    authority = make_authority(tmp_path)
    authority.ensure_certificates()
    before = read_files(tmp_path)
    assert not authority.ensure_certificates()
    assert not make_authority(tmp_path).ensure_certificates()
    assert read_files(tmp_path) == before


@pytest.mark.parametrize(
    "damage",
    [
        lambda folder: (folder / "server.crt").unlink(),
        lambda folder: (folder / "server.key").unlink(),
        lambda folder: (folder / "server.key").write_text("half a ke"),
        lambda folder: (folder / "server.crt").write_bytes(b""),
        lambda folder: (folder / "ca.key").unlink(),
        lambda folder: (folder / "global-bundle.pem").write_text("-----BEGIN CERTIFICATE-----\nx"),
        lambda folder: (folder / "server.key").write_bytes((folder / "ca.key").read_bytes()),
    ],
    ids=[
        "no certificate",
        "no key",
        "truncated key",
        "empty certificate",
        "no CA key",
        "truncated CA certificate",
        "wrong key",
    ],
)
def test_missing_or_corrupt_certificate_or_key_is_regenerated(tmp_path: Path, damage: object) -> None:
    authority = make_authority(tmp_path)
    authority.ensure_certificates()
    ca = authority.ca_file.read_bytes()
    assert callable(damage)
    damage(tmp_path)
    ca_lost = authority.ca_file.read_bytes() != ca or not authority.ca_key.exists()
    assert authority.ensure_certificates()
    verify_handshake(authority, authority.tls_context(f"shop.{DOMAIN}"), f"shop.{DOMAIN}")
    assert ca_lost or authority.ca_file.read_bytes() == ca, "an intact CA isn't replaced"
    assert len(read_files(tmp_path)) == 5, "no temporary file is left"


def test_corrupt_checked_json_is_rewritten_without_new_certificates(tmp_path: Path) -> None:
    authority = make_authority(tmp_path)
    authority.ensure_certificates()
    before = read_files(tmp_path)
    for text in ("", "[]", '{"digest": 5}'):
        (tmp_path / "checked.json").write_text(text)
        assert not authority.ensure_certificates()
        assert read_files(tmp_path) == before


def test_server_certificate_is_renewed_before_expiry_with_same_ca(tmp_path: Path) -> None:
    authority = make_authority(tmp_path)
    authority.ensure_certificates()
    ca = authority.ca_file.read_bytes()
    assert not make_authority(
        tmp_path, SERVER_LIFETIME - RENEW_BEFORE - datetime.timedelta(days=3)
    ).ensure_certificates()
    assert make_authority(
        tmp_path, SERVER_LIFETIME - RENEW_BEFORE + datetime.timedelta(days=1)
    ).ensure_certificates()
    assert authority.ca_file.read_bytes() == ca


@pytest.mark.parametrize("ahead", [datetime.timedelta(days=3), datetime.timedelta(days=20 * 365)])
def test_not_yet_valid_certificates_are_regenerated(tmp_path: Path, ahead: datetime.timedelta) -> None:
    make_authority(tmp_path, ahead).ensure_certificates()
    authority = make_authority(tmp_path)
    assert authority.ensure_certificates()
    verify_handshake(authority, authority.tls_context(f"shop.{DOMAIN}"), f"shop.{DOMAIN}")
    assert not make_authority(tmp_path).ensure_certificates()


def test_changed_dns_id_regenerates_server_certificate(tmp_path: Path) -> None:
    make_authority(tmp_path).ensure_certificates()
    other = make_authority(tmp_path, dns_id="other")
    assert other.ensure_certificates()
    verify_handshake(other, other.tls_context(None), "localhost")


def test_regions_with_shared_ca_have_same_ca_and_different_server_keys(tmp_path: Path) -> None:
    create_shared_ca(tmp_path, REGION)
    authorities = [make_authority(tmp_path / name, dns_id=name) for name in ("one", "two")]
    for authority in authorities:
        copy_shared_ca(tmp_path, authority.folder)
        assert authority.ensure_certificates()
        verify_handshake(authority, authority.tls_context(None), "localhost")
    assert authorities[0].ca_file.read_bytes() == authorities[1].ca_file.read_bytes()
    assert authorities[0].key.read_bytes() != authorities[1].key.read_bytes()
    assert authorities[0].ca_key.stat().st_mode & 0o077 == 0


def test_region_generates_ca_if_shared_ca_is_missing(tmp_path: Path) -> None:
    copy_shared_ca(tmp_path / "nothing", tmp_path / "region")
    authority = make_authority(tmp_path / "region")
    assert authority.ensure_certificates()
    verify_handshake(authority, authority.tls_context(None), "localhost")


def test_ca_is_valid_for_40_years(authority: CertificateAuthority) -> None:
    ca = x509.load_pem_x509_certificate(authority.ca_file.read_bytes())
    assert ca.not_valid_before_utc < datetime.datetime.now(datetime.UTC)
    assert ca.not_valid_after_utc.year - ca.not_valid_before_utc.year in (39, 40)


@pytest.mark.essential
def test_no_subprocess_is_started_once_the_signing_code_is_loaded(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "executable", str(tmp_path / "no-python"))
    authority = CertificateAuthority(tmp_path, DNS_ID, REGION)
    authority.ensure_in_subprocess()
    assert not authority.ensure_certificates()


def test_ensure_in_subprocess_creates_certificates_once_and_reports_failure(tmp_path, monkeypatch):
    monkeypatch.delitem(sys.modules, signing.__name__)
    authority = CertificateAuthority(
        tmp_path / "certificates", DNS_ID, REGION, extra_names=("*.also.example",)
    )
    authority.ensure_in_subprocess()
    before = read_files(authority.folder)
    assert "*.also.example" in authority.server_names()
    assert not authority.ensure_certificates(), "the subprocess has already created all certificates"
    authority.ensure_in_subprocess()
    assert read_files(authority.folder) == before
    (tmp_path / "file").touch()
    with pytest.raises(OSError, match=r"could not be created: .*Not a directory"):
        CertificateAuthority(tmp_path / "file" / "certificates", DNS_ID, REGION).ensure_in_subprocess()

"""The region's certificate authority."""

from __future__ import annotations

import datetime
import ssl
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

DNS_ID, REGION = "c7tj4example", "us-west-2"
END = f"{DNS_ID}.{REGION}.rds.amazonaws.com"


def make(
    folder: Path, later: datetime.timedelta = datetime.timedelta(), dns_id: str = DNS_ID
) -> CertificateAuthority:
    return CertificateAuthority(folder, dns_id, REGION, lambda: datetime.datetime.now(datetime.UTC) + later)


def files(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def shake_hands(authority: CertificateAuthority, context: ssl.SSLContext, host: str) -> None:
    """A TLS handshake in memory, the client verifying fully. Raises ssl.SSLError."""
    client_in, client_out = ssl.MemoryBIO(), ssl.MemoryBIO()
    server = context.wrap_bio(client_out, client_in, server_side=True)
    verify = ssl.create_default_context(cafile=str(authority.ca_file))
    client = verify.wrap_bio(client_in, client_out, server_hostname=host)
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
    made = make(tmp_path_factory.mktemp("authority") / "certificates")
    assert made.ensure_certificates()
    return made


@pytest.mark.parametrize("label", ["", "cluster-", "cluster-ro-", "cluster-custom-", "proxy-"])
def test_the_server_certificate_covers_every_endpoint(authority: CertificateAuthority, label: str) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.certificate, authority.key)
    shake_hands(authority, context, f"shop-1.{label}{END}")
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(authority, context, f"a.shop-1.{label}{END}")
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(authority, context, f"shop-1.{label}other.{REGION}.rds.amazonaws.com")


@pytest.mark.parametrize(
    ("asked", "host"),
    [
        (f"shop.cluster-{END}", f"shop.cluster-{END}"),
        ("shop.cluster-other.eu-west-1.rds.amazonaws.com", "shop.cluster-other.eu-west-1.rds.amazonaws.com"),
        (f"a.b.{END}", f"a.b.{END}"),
        (None, "127.0.0.1"),
        (None, "127.0.0.32"),
        ("localhost", "localhost"),
    ],
)
def test_a_refused_client_trusts_the_refusal(
    authority: CertificateAuthority, asked: str | None, host: str
) -> None:
    shake_hands(authority, authority.tls_context(asked), host)


@pytest.mark.parametrize("name", ["db.example.com", "a" * 80 + ".rds.amazonaws.com", "!.rds.amazonaws.com"])
def test_any_other_name_gets_a_certificate_that_does_not_fit(
    authority: CertificateAuthority, name: str
) -> None:
    with pytest.raises(ssl.SSLError):
        shake_hands(authority, authority.tls_context(name), "db.example.com")


def test_contexts_do_not_pile_up(authority: CertificateAuthority) -> None:
    first = authority.tls_context("x0.rds.amazonaws.com")
    assert authority.tls_context("X0.rds.amazonaws.com") is first
    for number in range(40):
        authority.tls_context(f"x{number}.rds.amazonaws.com")
    assert len(authority._contexts) <= 32


def test_the_ca_can_sign_for_aws_and_this_machine_only(authority: CertificateAuthority) -> None:
    ca = x509.load_pem_x509_certificate(authority.ca_file.read_bytes())
    limits = ca.extensions.get_extension_for_class(x509.NameConstraints)
    assert limits.critical
    assert {str(name.value) for name in limits.value.permitted_subtrees or ()} == {
        "rds.amazonaws.com",
        "on.aws",
        "localhost",
        "127.0.0.0/8",
    }


def test_a_ca_that_may_not_sign_for_every_name_is_made_anew(tmp_path: Path) -> None:
    authority = make(tmp_path)
    authority.ensure_certificates()
    now, life = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=9999)
    old = signing.create_ca_certificate(
        "old", ("rds.amazonaws.com", "localhost"), LOOPBACK_NETWORK, life, now
    )
    authority.ca_file.write_bytes(old.certificate)
    authority.ca_key.write_bytes(old.key)
    assert authority.ensure_certificates()
    assert authority.ca_file.read_bytes() != old.certificate
    assert not authority.ensure_certificates()


def test_keys_are_private_and_certificates_are_not(authority: CertificateAuthority) -> None:
    modes = {path.name: path.stat().st_mode & 0o777 for path in authority.folder.iterdir()}
    private, public = 0o600, 0o644
    assert modes == {
        "ca.key": private,
        "server.key": private,
        "checked.json": private,
        "server.crt": public,
        "global-bundle.pem": public,
    }


def test_what_is_there_stays(tmp_path: Path) -> None:
    made = make(tmp_path)
    made.ensure_certificates()
    before = files(tmp_path)
    assert not made.ensure_certificates()
    assert not make(tmp_path).ensure_certificates()
    assert files(tmp_path) == before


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
    ids=["no certificate", "no key", "half a key", "empty", "no CA key", "half a CA", "wrong key"],
)
def test_what_is_missing_or_damaged_is_made_again(tmp_path: Path, damage: object) -> None:
    made = make(tmp_path)
    made.ensure_certificates()
    ca = made.ca_file.read_bytes()
    assert callable(damage)
    damage(tmp_path)
    ca_lost = made.ca_file.read_bytes() != ca or not made.ca_key.exists()
    assert made.ensure_certificates()
    shake_hands(made, made.tls_context(f"shop.{END}"), f"shop.{END}")
    assert ca_lost or made.ca_file.read_bytes() == ca, "clients that have the CA's file go on working"
    assert len(files(tmp_path)) == 5, "no temporary file is left"


def test_a_damaged_note_of_what_was_checked_has_it_checked_again(tmp_path: Path) -> None:
    made = make(tmp_path)
    made.ensure_certificates()
    before = files(tmp_path)
    for text in ("", "[]", '{"digest": 5}'):
        (tmp_path / "checked.json").write_text(text)
        assert not made.ensure_certificates()
        assert files(tmp_path) == before


def test_a_certificate_is_renewed_in_time(tmp_path: Path) -> None:
    made = make(tmp_path)
    made.ensure_certificates()
    ca = made.ca_file.read_bytes()
    assert not make(
        tmp_path, SERVER_LIFETIME - RENEW_BEFORE - datetime.timedelta(days=3)
    ).ensure_certificates()
    assert make(tmp_path, SERVER_LIFETIME - RENEW_BEFORE + datetime.timedelta(days=1)).ensure_certificates()
    assert made.ca_file.read_bytes() == ca


@pytest.mark.parametrize("ahead", [datetime.timedelta(days=3), datetime.timedelta(days=20 * 365)])
def test_what_was_made_with_a_clock_that_was_ahead_is_made_anew(
    tmp_path: Path, ahead: datetime.timedelta
) -> None:
    make(tmp_path, ahead).ensure_certificates()
    now = make(tmp_path)
    assert now.ensure_certificates()
    shake_hands(now, now.tls_context(f"shop.{END}"), f"shop.{END}")
    assert not make(tmp_path).ensure_certificates()


def test_another_dns_id_needs_another_certificate(tmp_path: Path) -> None:
    make(tmp_path).ensure_certificates()
    other = make(tmp_path, dns_id="other")
    assert other.ensure_certificates()
    shake_hands(other, other.tls_context(None), "localhost")


def test_regions_that_live_for_minutes_share_a_ca(tmp_path: Path) -> None:
    create_shared_ca(tmp_path, REGION)
    made = [make(tmp_path / name, dns_id=name) for name in ("one", "two")]
    for region in made:
        copy_shared_ca(tmp_path, region.folder)
        assert region.ensure_certificates()
        shake_hands(region, region.tls_context(None), "localhost")
    assert made[0].ca_file.read_bytes() == made[1].ca_file.read_bytes()
    assert made[0].key.read_bytes() != made[1].key.read_bytes()
    assert made[0].ca_key.stat().st_mode & 0o077 == 0


def test_where_none_was_made_a_region_makes_its_own_ca(tmp_path: Path) -> None:
    copy_shared_ca(tmp_path / "nothing", tmp_path / "region")
    made = make(tmp_path / "region")
    assert made.ensure_certificates()
    shake_hands(made, made.tls_context(None), "localhost")


def test_what_the_api_says(authority: CertificateAuthority) -> None:
    shown = authority.describe_ca()
    assert shown.identifier == "rds-ca-rsa2048-g1"
    assert len(bytes.fromhex(shown.thumbprint)) == 20
    assert shown.valid_from < datetime.datetime.now(datetime.UTC) < shown.valid_till
    assert shown.valid_till.year - shown.valid_from.year in (39, 40)


def test_a_process_of_its_own_makes_the_same(tmp_path: Path) -> None:
    authority = CertificateAuthority(
        tmp_path / "certificates", DNS_ID, REGION, extra_names=("*.also.example",)
    )
    authority.ensure_in_subprocess()
    made = files(authority.folder)
    assert "*.also.example" in authority.server_names()
    assert not authority.ensure_certificates(), "nothing is missing"
    authority.ensure_in_subprocess()
    assert files(authority.folder) == made
    (tmp_path / "file").touch()
    with pytest.raises(OSError, match=r"could not be made: .*Not a directory"):
        CertificateAuthority(tmp_path / "file" / "certificates", DNS_ID, REGION).ensure_in_subprocess()

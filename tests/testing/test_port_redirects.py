"""Tests of port redirects, which tell MySQL endpoints apart if only 127.0.0.1 exists, as on macOS."""

import errno
import socket
from pathlib import Path

import pytest

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.endpoints import addresses, names
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.endpoints.dns import Record, Resolver, Zone
from aurora_lab.emulator.endpoints.router import Router
from aurora_lab.testing import resolver
from aurora_lab.testing.port_redirects import apply_port_redirect
from support.fakes.script import patch_imports

DNS_ID, REGION = "c7tj4example", "us-west-2"
WRITER = names.cluster_endpoint("school", DNS_ID, REGION)
READER = names.reader_endpoint("school", DNS_ID, REGION)
POSTGRESQL = names.cluster_endpoint("shop", DNS_ID, REGION)


@pytest.mark.parametrize(
    ("arguments", "port_variable", "expected"),
    [
        ("-h db -u teacher", "", "-h db -u teacher --port=50000"),
        ("-hDB school", "3306", "-hDB school --port=50000"),
        ("--host=db -P 3306", "1", "--host=db -P 3306 --port=50000"),
        ("--host db --port=3306 -- school", "", "--host db --port=3306 --port=50000 -- school"),
        ("-h db -P3307", "3306", "-h db -P3307"),
        ("-h db", "3307", "-h db"),
        ("-h other db", "", "-h other db"),
    ],
)
def test_mysql_arguments_get_redirected_port_only_for_known_host_and_port(
    arguments: str, port_variable: str, expected: str
) -> None:
    environment = {"MYSQL_TCP_PORT": port_variable} if port_variable else {}
    assert apply_port_redirect(arguments.split(), {"db": (3306, 50000)}, environment) == expected.split()


def test_resolver_maps_public_port_to_current_redirected_port(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home, redirects = Home(tmp_path), {READER: (3306, 50000)}
    home.write_info(RegionInfo(1, 4566, "127.0.0.1", 5432, "token", REGION, "embedded"))
    patch_imports(monkeypatch, resolver, endpoint_ip_addresses=lambda *_: {READER: "127.0.0.1"})
    patch_imports(monkeypatch, resolver, fetch_port_redirects=lambda *_: redirects)
    resolve = resolver.EndpointResolver(home, lambda host, port: (host, port))
    assert resolve(READER, 3306) == ("127.0.0.1", 50000)
    assert resolve(READER, 3307) == ("127.0.0.1", 3307)
    redirects[READER] = (3306, 50001)
    assert resolve(READER, "3306") == ("127.0.0.1", 50001)


def test_router_redirects_only_mysql_endpoints(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    create_listener = addresses.create_listener

    def listen(host: str, port: int) -> socket.socket:
        if host != "127.0.0.1":
            raise OSError(errno.EADDRNOTAVAIL, "Can't assign requested address")
        return create_listener(host, port)

    monkeypatch.setattr(addresses, "create_listener", listen)
    authority, zone = CertificateAuthority(tmp_path, DNS_ID, REGION), Zone()
    authority.ensure_certificates()
    mysql = {name: Record(name, (), port=3306, server_speaks_first=True) for name in (WRITER, READER)}
    zone.replace_records({**mysql, POSTGRESQL: Record(POSTGRESQL, ())})
    router = Router(Resolver(zone, lambda: 0.0), list, authority.certificate, authority.key)
    router.start()
    try:
        socket_addresses = router.socket_addresses()
        assert router.port_redirects() == {name: (3306, socket_addresses[name][1]) for name in mysql}
        assert socket_addresses[WRITER] != socket_addresses[READER]
    finally:
        router.close()

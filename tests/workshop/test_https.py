"""Tests that no configuration takes passwords from the network in clear text, and the generated certificate."""

import asyncio
import hashlib
import shutil
import ssl
from datetime import timedelta
from pathlib import Path

import pytest
import yaml
from jupyterhub.app import JupyterHub
from traitlets.config.loader import PyFileConfigLoader

from aurora_lab.workshop import https
from aurora_lab.workshop.proxy import DownloadedProxy
from support.course.jupyterhub import WORKSHOP

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures("workshop_environment")]


@pytest.fixture
def load_config(monkeypatch):
    """Load a configuration as a hub with these options on its command line does."""

    def load(*options, file=WORKSHOP / "jupyterhub_config.py"):
        hub = JupyterHub()
        hub.parse_command_line(list(options))
        monkeypatch.setattr(JupyterHub, "_instance", hub)
        monkeypatch.setattr("os.geteuid", lambda: 0)
        return PyFileConfigLoader(str(file)).load_config().JupyterHub

    return load


@pytest.mark.parametrize(
    ("options", "has_certificate"),
    [
        ([], True),
        (["--port=9000"], True),
        (["--ip=0.0.0.0"], True),
        (["--JupyterHub.bind_url=http://:9000"], True),
        (["--JupyterHub.bind_url=https://127.0.0.1:9000"], True),
        (["--JupyterHub.bind_url=http://127.0.0.1:9000"], False),
        (["--ip=127.0.0.1"], False),
        (["--ip=::1"], False),
    ],
)
def test_only_a_hub_on_loopback_goes_without_a_certificate(load_config, options, has_certificate):
    assert ("ssl_cert" in load_config(*options)) is has_certificate


def test_docker_and_kubernetes_have_https(load_config):
    assert Path(load_config(file=WORKSHOP / "docker_config.py").ssl_cert).is_file()
    assert yaml.safe_load((WORKSHOP / "values.yaml").read_text())["proxy"]["https"]["enabled"]


def test_proxy_refuses_the_network_without_a_certificate():
    proxy = DownloadedProxy(public_url="http://:8000", command=["/bin/false"], auth_token="token")
    with pytest.raises(SystemExit, match="clear text"):
        asyncio.run(proxy.start())


def test_projected_page_gets_the_fingerprint_which_a_restart_keeps(load_config):
    first, second = load_config(), load_config()
    pem = Path(first.ssl_cert).read_text().partition(ssl.PEM_FOOTER)[0] + ssl.PEM_FOOTER
    expected = hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).digest().hex(" ").upper()
    assert [hub.services[0]["environment"]["CLASS_FINGERPRINT"] for hub in (first, second)] == [expected] * 2
    assert Path(first.ssl_key).stat().st_mode & 0o777 == 0o600


def test_certificate_is_renewed_before_it_expires(tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(https, "LIFETIME", timedelta(days=20))
        old = Path(https.ensure_certificate(tmp_path)[0]).read_text()
    certificate, key = https.ensure_certificate(tmp_path)
    assert Path(certificate).read_text() != old
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key)


def test_teachers_certificate_is_used_and_a_damaged_one_is_named(load_config, tmp_path):
    (own := tmp_path / "config").mkdir()
    file = shutil.copy(WORKSHOP / "jupyterhub_config.py", own)
    for source, name in zip(https.ensure_certificate(own), ("certificate.pem", "key.pem"), strict=True):
        Path(source).rename(own / name)
    hub = load_config("--ip=127.0.0.1", file=file)
    assert (hub.ssl_cert, hub.ssl_key) == (str(own / "certificate.pem"), str(own / "key.pem"))
    (own / "certificate.pem").write_text("not a certificate")
    with pytest.raises(SystemExit, match=r"certificate\.pem must be"):
        load_config(file=file)

"""Tests downloads behind a company's CA and proxy. The real uv, pip and py-rattler call servers on loopback."""

import hashlib
import os
import shutil
import socket
import sys
from pathlib import Path

import pytest

from aurora_lab.common.environment import CA_VARIABLES
from aurora_lab.emulator.runtime import company_network, installer, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.package_mirror import CONTENT, serve_mirror

PEM = "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----"
ARCHIVE = "noarch/server-1.0-0.tar.bz2"
TOOLS = ("uv", "pip", "conda index", "conda archive")


@pytest.fixture
def plain_machine(monkeypatch, tmp_path):
    for name in list(os.environ):
        if name.lower().endswith("_proxy") or name.startswith(
            ("UV_", "PIP_", "CONDA", "SSL_", *CA_VARIABLES)
        ):
            monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    files = [name for name in company_network.CONFIG_FILES if not name.startswith("/")]
    monkeypatch.setattr(company_network, "CONFIG_FILES", files)


@pytest.mark.usefixtures("plain_machine")
@pytest.mark.parametrize(
    ("place", "value"),
    [
        *((name, "{}/company/ca.pem") for name in CA_VARIABLES),
        ("REQUESTS_CA_BUNDLE", "{}/company"),
        (".condarc", "channels: [x]\nssl_verify: '~/company/ca.pem'  # from IT\n"),
        (".config/pip/pip.conf", "[global]\r\ncert = {}/company/ca.pem\r\n"),
    ],
)
def test_ca_of_any_tool_is_bundled_with_the_systems(monkeypatch, tmp_path, place, value):
    (tmp_path / "company").mkdir()
    (tmp_path / "company/ca.pem").write_bytes(b"# \xe9\r\n" + PEM.format("company").encode())
    (tmp_path / "system.pem").write_text(PEM.format("system"))
    monkeypatch.setattr(company_network, "SYSTEM_BUNDLES", ["/missing", str(tmp_path / "system.pem")])
    monkeypatch.setenv("CURL_CA_BUNDLE", "/missing")
    monkeypatch.setenv("CONDA_SSL_VERIFY", "true")
    assert company_network.ca_variables(tmp_path) == {}
    if place in CA_VARIABLES:
        monkeypatch.setenv(place, value.format(tmp_path))
    else:
        (tmp_path / place).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / place).write_text(value.format(tmp_path))
    bundle = Path(company_network.ca_variables(tmp_path)["SSL_CERT_FILE"])
    assert bundle.read_text() == f"{PEM.format('company')}\n{PEM.format('system')}"


def test_advice_comes_from_the_error_that_caused_the_others():
    cause, error = RuntimeUnavailableError("first"), RuntimeUnavailableError("second")
    cause.advice, error.__cause__ = "Check the proxy", cause
    assert installer.download_advice(OSError(), error) == "Check the proxy"
    assert installer.download_advice(OSError()) == installer.download_advice()


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    folder = tmp_path_factory.mktemp("rattler") / "library"
    installer.download_package(package_cache.RATTLER_PACKAGE, folder)
    return folder


@pytest.fixture
def mirror(tmp_path):
    with serve_mirror() as server:
        server.add_wheel("server")
        server.add_conda_package("server")
        server.require_tls(tmp_path)
        yield server


@pytest.fixture(params=TOOLS)
def download(request, library, mirror, monkeypatch, tmp_path):
    """Downloads from a URL with one of the tools, and returns the package's file."""
    uv = os.environ.get("UV") or shutil.which("uv")
    if request.param == "uv" and not uv:
        pytest.skip("there is no uv on this machine")
    request.getfixturevalue("plain_machine")
    command = [uv, "pip"] if request.param == "uv" else [sys.executable, "-m", "pip"]
    monkeypatch.setattr(installer, "_installer_command", lambda: command)
    if request.param.startswith("conda"):
        monkeypatch.setattr(
            installer, "download_package", lambda _name, folder, *_: folder.symlink_to(library)
        )

    def run(url):
        monkeypatch.setenv("UV_NO_CONFIG", "1")
        monkeypatch.setenv("UV_PYTHON", sys.executable)
        monkeypatch.setenv("UV_INDEX_URL", f"{url}/simple")
        monkeypatch.setenv("PIP_INDEX_URL", f"{url}/simple")
        monkeypatch.setenv("CONDA_CHANNEL_ALIAS", url)
        with package_cache.staging_folder(tmp_path / "target") as staging:
            if request.param == "conda index":
                package_cache.install_conda_packages(["server"], staging, tmp_path / "target")
            elif request.param == "conda archive":
                archive = mirror.files[f"/conda-forge/{ARCHIVE}"]
                pin = package_cache.PinnedArchive(ARCHIVE, hashlib.sha256(archive).hexdigest(), len(archive))
                package_cache.unpack_conda_archive(pin, "a server", staging, tmp_path / "target")
            else:
                installer.download_package("server==1.0", staging / "library")
                return (staging / "library/server/data").read_bytes()
            return (staging / "tree/share/server").read_bytes()

    return run


def advice_after(download, url):
    with pytest.raises(RuntimeUnavailableError) as caught:
        download(url)
    assert "secret" not in str(caught.value)
    return installer.download_advice(caught.value)


@pytest.mark.slow
def test_each_tool_names_the_cause_of_a_failure_and_trusts_the_companys_ca(
    download, mirror, monkeypatch, tmp_path
):
    assert "certificate isn't trusted" in advice_after(download, mirror.url)
    monkeypatch.setenv("CURL_CA_BUNDLE", str(tmp_path / "ca.pem"))
    assert download(mirror.url) == CONTENT
    with socket.socket() as closed, serve_mirror() as proxy:
        closed.bind(("127.0.0.1", 0))
        unreachable = f"127.0.0.1:{closed.getsockname()[1]}"
        assert advice_after(download, f"https://{unreachable}").startswith("Connect to the network")
        for url in (f"http://ann:secret@{unreachable}", proxy.url):
            monkeypatch.setenv("HTTPS_PROXY", url)
            assert advice_after(download, mirror.url).startswith("The proxy in HTTPS_PROXY")

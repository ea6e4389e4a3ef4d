"""Where PostgreSQL comes from, on which systems it runs, and what happens without conda-forge or a network."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from aurora_lab.emulator.runtime import conda_forge, installer, package_cache, postgis
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError

GLIBC = (2, 17)
"""As CentOS 7 has it; every system that is kept has a later one."""
_NEEDS = re.compile(rb"\0GLIBC_(\d+)\.(\d+)(?=[.\d]*\0)")

Installs = list[str]


def newest_glibc(file: Path) -> tuple[int, int]:
    """The newest version of glibc whose symbols a program or library asks for, as its table of strings names them."""
    content = file.read_bytes()
    found = _NEEDS.findall(content) if content.startswith(b"\x7fELF") else []
    return max(((int(major), int(minor)) for major, minor in found), default=(0, 0))


@pytest.fixture
def place(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """A machine on which nothing was fetched yet."""
    monkeypatch.setattr(package_cache, "cache_folder", lambda: tmp_path)
    monkeypatch.setattr(package_cache, "SHARED_CACHE", tmp_path)
    return tmp_path / "packages"


def made(place: Path) -> list[str]:
    """What is there for good or by mistake, except for locks and notes, which are empty files."""
    return [path.name for path in place.iterdir() if path.is_dir()]


def extensions(tree: Path) -> set[str]:
    return {control.stem for control in tree.rglob("extension/*.control")}


@pytest.mark.skipif(package_cache.POSTGRES_SOURCES["17.11"][0] == (), reason="a Mac has no glibc")
def test_it_runs_on_systems_with_an_old_c_library() -> None:
    tree = package_cache.ensure_postgres("17.10")
    needs = {str(path.relative_to(tree)): newest_glibc(path) for path in tree.rglob("*") if path.is_file()}
    assert needs["bin/postgres"] > (2, 0)
    assert {name: found for name, found in needs.items() if found > GLIBC} == {}


def test_learners_get_no_other_programs_in_their_path() -> None:
    programs = {path.name for path in (package_cache.ensure_postgres("17.10") / "bin").iterdir()}
    assert {"psql", "pgbench", "pg_upgrade"} <= programs
    assert not {"openssl", "clear", "xmllint", "zstd"} & programs


def test_a_copy_of_the_folder_is_complete(tmp_path: Path) -> None:
    tree = package_cache.ensure_postgres("17.10")
    shutil.copytree(tree, tmp_path / "copy", symlinks=True)
    command = [tmp_path / "copy/bin/pg_config", "--sharedir", "--configure"]
    share, options = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    assert share == str(tmp_path / "copy/share")
    (zones,) = re.findall(r"--with-system-tzdata=([^']+)", options)
    assert Path(zones) == tree / "share/zoneinfo"
    assert (tree / "share/zoneinfo/Asia/Kathmandu").is_file()


@pytest.mark.ci("PostgreSQL 17.11, which conda-forge doesn't have", unless="aurora_lab/emulator/runtime/")
@pytest.mark.usefixtures("place")
def test_a_version_of_pypi_has_the_libraries_and_extensions_of_conda_forge() -> None:
    tree = package_cache.ensure_postgres("17.11")
    assert "(PostgreSQL) 17.11" in package_cache._version_output(tree)
    assert {"vector", "uuid-ossp"} <= extensions(tree)
    assert (tree / "lib/libxml2.so.2").is_file()


@pytest.mark.ci("PostgreSQL without conda-forge", unless="aurora_lab/emulator/runtime/")
def test_pypi_stands_in_for_conda_forge(monkeypatch: pytest.MonkeyPatch, place: Path) -> None:
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", "http://127.0.0.1:9/")
    tree = package_cache.ensure_postgres("18.6")
    assert "(PostgreSQL) 18.6" in package_cache._version_output(tree)
    assert not {"vector", "uuid-ossp"} & extensions(tree)
    with pytest.raises(RuntimeUnavailableError, match=r"127\.0\.0\.1:9.*Connection refused"):
        package_cache.ensure_postgres("17.10")
    assert made(place) == [tree.name]


@pytest.mark.ci("PostgreSQL by a proxy", unless="aurora_lab/emulator/runtime/")
def test_the_proxy_of_pixis_configuration_is_asked(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)
    installer.download_package(package_cache.RATTLER_PACKAGE, tmp_path / "library")
    asked = []

    class Proxy(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            asked.append(self.path)
            self.send_error(403)

        def do_HEAD(self) -> None:
            self.do_GET()

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        Thread(target=proxy.serve_forever, daemon=True).start()
        (tmp_path / ".pixi").mkdir()
        configuration = f'[proxy-config]\nhttp = "http://127.0.0.1:{proxy.server_port}"\n'
        (tmp_path / ".pixi/config.toml").write_text(configuration)
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("CONDA_CHANNEL_ALIAS", "http://conda.invalid/")
        folders = [str(tmp_path / name) for name in ("library", "cache", "tree", "tree")]
        with pytest.raises(RuntimeUnavailableError):
            installer.run_installer(
                [sys.executable, "-I", conda_forge.__file__, *folders, "tzdata"], "tzdata", tmp_path
            )
        proxy.shutdown()
    assert asked
    assert all(address.startswith("http://conda.invalid/conda-forge/") for address in asked)


@pytest.mark.parametrize(
    ("client", "said"),
    [
        (["sh", "-c", "echo 'no route to host' >&2; exit 2"], "no route to host"),
        (["there-is-no-such-program"], "No such file or directory"),
    ],
)
def test_one_that_cannot_be_fetched_says_why(
    monkeypatch: pytest.MonkeyPatch, place: Path, client: list[str], said: str
) -> None:
    monkeypatch.setattr(installer, "_installer_command", lambda: client)
    with pytest.raises(RuntimeUnavailableError, match="needs the network once") as caught:
        package_cache.ensure_postgres("18.6")
    assert said in str(caught.value)
    assert len(str(caught.value)) < 1000
    assert made(place) == []


@pytest.fixture
def installs(monkeypatch: pytest.MonkeyPatch) -> Installs:
    """conda-forge as a mock, which notes what it was asked for."""
    asked: Installs = []

    def install(wanted: Sequence[str], making: Path, _target: Path) -> None:
        asked.append(wanted[0])
        pretend(making / "tree", wanted[0].split()[1].removesuffix(".*"))

    monkeypatch.setattr(package_cache, "install_conda_packages", install)
    return asked


def pretend(tree: Path, version: str) -> None:
    (tree / "bin").mkdir(parents=True)
    (tree / "bin/postgres").write_text(f"#!/bin/sh\necho 'postgres (PostgreSQL) {version}'\n")
    (tree / "bin/postgres").chmod(0o755)


@pytest.mark.usefixtures("place")
def test_two_at_once_make_one(installs: Installs) -> None:
    with ThreadPoolExecutor(2) as both:
        first, second = both.map(package_cache.ensure_postgres, ["17.10", "17.10"])
    assert first == second == package_cache.find_cached_postgres("17.10")
    assert installs == ["postgresql 17.10.*"]


@pytest.mark.usefixtures("installs")
def test_the_rest_of_one_that_was_killed_is_removed(place: Path) -> None:
    rest = place / f".{package_cache._postgres_path(place.parent, '17.10').name}.new-0123"
    rest.mkdir(parents=True)
    tree = package_cache.ensure_postgres("17.10")
    assert made(place) == [tree.name]


def test_that_of_an_earlier_release_serves_until_the_present_one_is_here(
    monkeypatch: pytest.MonkeyPatch, place: Path, installs: Installs
) -> None:
    earlier = place / "postgresql-17.10"
    pretend(earlier, "17.10")

    def out_of_reach(*_: object) -> None:
        installs.append("in vain")
        raise RuntimeUnavailableError("no route to host")

    with monkeypatch.context() as patch:
        patch.setattr(package_cache, "install_conda_packages", out_of_reach)
        assert package_cache.ensure_postgres("17.10") == package_cache.ensure_postgres("17.10") == earlier
    assert installs == ["in vain"]
    (place / package_cache._FAILURE_MARKER).unlink()
    assert package_cache.ensure_postgres("17.10") not in (earlier, None)


@pytest.mark.usefixtures("place")
def test_two_versions_share_their_libraries(monkeypatch: pytest.MonkeyPatch) -> None:
    def install(wanted: Sequence[str], making: Path, _target: Path) -> None:
        version = wanted[0].split()[1].removesuffix(".*")
        pretend(making / "tree", version)
        (making / "tree/lib").mkdir()
        (making / "tree/lib/libicudata.so").write_text("the same")
        (making / "tree/lib/libpq.so").write_text(version)

    monkeypatch.setattr(package_cache, "install_conda_packages", install)
    first, second = (package_cache.ensure_postgres(version) / "lib" for version in ("17.10", "18.6"))
    assert (first / "libicudata.so").samefile(second / "libicudata.so")
    assert [(lib / "libpq.so").read_text() for lib in (first, second)] == ["17.10", "18.6"]
    assert len(list(second.iterdir())) == 2


def test_one_that_does_not_run_here_says_why(monkeypatch: pytest.MonkeyPatch, place: Path) -> None:
    def install(_wanted: Sequence[str], making: Path, _target: Path) -> None:
        pretend(making / "tree", "17.10")
        (making / "tree/bin/postgres").write_text("#!/bin/sh\necho 'libxml2.so.2: not found' >&2; exit 127\n")

    monkeypatch.setattr(package_cache, "install_conda_packages", install)
    with pytest.raises(RuntimeUnavailableError, match=r"tried: libxml2\.so\.2: not found$"):
        package_cache.ensure_postgres("17.10")
    assert made(place) == []


@pytest.mark.usefixtures("installs")
def test_a_folder_that_was_moved_gets_it_anew(monkeypatch: pytest.MonkeyPatch, place: Path) -> None:
    """PostgreSQL would look for its time zones in the old place."""
    package_cache.ensure_postgres("17.10")
    moved = place.parent.with_name("moved")
    place.parent.rename(moved)
    monkeypatch.setattr(package_cache, "cache_folder", lambda: moved)
    assert package_cache.find_cached_postgres("17.10") is None
    assert package_cache.ensure_postgres("17.10").parent == moved / "packages"


@pytest.mark.parametrize(
    ("made_by", "here", "found"),
    [
        ("uv", ("uv", "pip"), "uv"),
        ("pip", ("uv", "pip"), "pip"),
        ("conda", ("uv", "pip"), "uv"),
        ("uv", ("pip",), "pip"),
        ("pip", ("uv",), "uv"),
    ],
)
def test_the_installer_that_made_the_environment_is_asked(
    monkeypatch: pytest.MonkeyPatch, made_by: str, here: tuple[str, ...], found: str
) -> None:
    monkeypatch.delenv("UV", raising=False)
    monkeypatch.setattr(installer, "_recorded_installer", lambda: made_by)
    monkeypatch.setattr(shutil, "which", lambda name: name if name in here else None)
    monkeypatch.setattr("importlib.util.find_spec", lambda name: name if name in here else None)
    assert installer._installer_command()[:-1][-1] == {"uv": "uv", "pip": "-m"}[found]


def test_neither_settings_about_environments_nor_its_own_python_stop_pip(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """A pip of this machine, which refuses a folder beside PIP_USER=1, and a package for a Python that nobody has."""
    pip = shutil.which("pip")
    if pip is None:
        pytest.skip("there is no pip on this machine")
    with zipfile.ZipFile(tmp_path / "server-1.0-py3-none-any.whl", "w") as wheel:
        about = "Metadata-Version: 2.1\nName: server\nVersion: 1.0\nRequires-Python: >=99\n"
        wheel.writestr("server-1.0.dist-info/METADATA", about)
        wheel.writestr("server-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr("server-1.0.dist-info/RECORD", "")
        wheel.writestr("server/bin/postgres", "")
    for name in ("PIP_USER", "PIP_REQUIRE_VIRTUALENV", "PIP_NO_INDEX"):
        monkeypatch.setenv(name, "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    monkeypatch.setattr(installer, "_installer_command", lambda: [pip])
    installer.download_package("server==1.0", tmp_path / "library")
    assert (tmp_path / "library/server/bin/postgres").is_file()


@pytest.mark.user
@pytest.mark.not_root
def test_somebody_with_a_home_of_others_has_a_folder(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """As `su` and containers leave it."""
    closed = tmp_path / "home"
    closed.mkdir(mode=0)
    monkeypatch.setenv("HOME", str(closed))
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    own = package_cache.cache_folder()
    assert own.parent == tmp_path
    assert package_cache.find_cached_postgres("17.10") in (
        None,
        *package_cache.SHARED_CACHE.glob("packages/*"),
    )
    own.chmod(0o777)
    with pytest.raises(RuntimeUnavailableError, match="XDG_CACHE_HOME"):
        package_cache.cache_folder()


@pytest.mark.parametrize(
    "fetch",
    [lambda: package_cache.ensure_postgres("18.6"), lambda: postgis.ensure_postgis(18)],
    ids=["PostgreSQL", "PostGIS"],
)
@pytest.mark.usefixtures("place")
def test_missing_installer_is_not_blamed_on_the_network(
    monkeypatch: pytest.MonkeyPatch, fetch: Callable[[], object]
) -> None:
    monkeypatch.delenv("UV", raising=False)
    monkeypatch.setenv("PATH", "")
    monkeypatch.setitem(sys.modules, "pip", None)
    with pytest.raises(RuntimeUnavailableError, match="uv or pip: install uv") as caught:
        fetch()
    assert "network" not in str(caught.value)

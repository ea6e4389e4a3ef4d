"""Tests downloading and caching PostgreSQL: its sources, its portability, and download failures."""

import re
import shutil
import subprocess
import tempfile
import zipfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.emulator.runtime import binaries, installer, package_cache, postgis
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import ARCHIVES_FOLDER, DownloadInterruptedError, download_folder
from support.fakes.script import patch_everywhere

OLDEST_GLIBC = (2, 17)
"""CentOS 7's version. Every maintained distribution has a later one."""
GLIBC_SYMBOL_VERSION = re.compile(rb"\0GLIBC_(\d+)\.(\d+)(?=[.\d]*\0)")

Installs = list[str]


def required_glibc(file: Path) -> tuple[int, int]:
    """Return the newest glibc symbol version in an ELF file's string table."""
    content = file.read_bytes()
    versions = GLIBC_SYMBOL_VERSION.findall(content) if content.startswith(b"\x7fELF") else []
    return max(((int(major), int(minor)) for major, minor in versions), default=(0, 0))


@pytest.fixture
def empty_cache(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """Use an empty cache, and return its packages folder."""
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path)
    monkeypatch.setattr(package_cache, "SHARED_CACHE", tmp_path)
    return tmp_path / "packages"


def cached_folders(cache: Path) -> list[str]:
    """Return the folders in the cache, including leftovers. Locks and markers are files, and are skipped."""
    return [path.name for path in cache.iterdir() if path.is_dir()]


def extension_names(tree: Path) -> set[str]:
    return {control.stem for control in tree.rglob("extension/*.control")}


@pytest.mark.extended
@pytest.mark.skipif(package_cache.POSTGRES_SOURCES["17.11"][0] == (), reason="a Mac has no glibc")
def test_downloaded_postgres_needs_at_most_glibc_2_17() -> None:
    tree = package_cache.ensure_postgres("17.10")
    required = {
        str(path.relative_to(tree)): required_glibc(path) for path in tree.rglob("*") if path.is_file()
    }
    assert required["bin/postgres"] > (2, 0)
    assert {name: version for name, version in required.items() if version > OLDEST_GLIBC} == {}


def test_bin_folder_has_postgres_tools_but_no_tools_of_dependencies() -> None:
    programs = {path.name for path in (package_cache.ensure_postgres("17.10") / "bin").iterdir()}
    assert {"psql", "pgbench", "pg_upgrade"} <= programs
    assert not {"openssl", "clear", "xmllint", "zstd"} & programs


@pytest.mark.extended
def test_copied_installation_finds_its_share_folder_and_time_zones(tmp_path: Path) -> None:
    tree = package_cache.ensure_postgres("17.10")
    shutil.copytree(tree, tmp_path / "copy", symlinks=True)
    command = [tmp_path / "copy/bin/pg_config", "--sharedir", "--configure"]
    share, options = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    assert share == str(tmp_path / "copy/share")
    (zones,) = re.findall(r"--with-system-tzdata=([^']+)", options)
    assert Path(zones) == tree / "share/zoneinfo"
    assert (tree / "share/zoneinfo/Asia/Kathmandu").is_file()


@pytest.mark.slow
@pytest.mark.usefixtures("empty_cache")
def test_postgres_from_pypi_gets_libraries_and_extensions_from_conda_forge() -> None:
    tree = package_cache.ensure_postgres("17.11")
    assert "(PostgreSQL) 17.11" in package_cache._version_output(tree)
    assert {"vector", "uuid-ossp"} <= extension_names(tree)
    assert (tree / "lib/libxml2.so.2").is_file()


@pytest.mark.slow
def test_unreachable_conda_forge_falls_back_to_pypi(
    monkeypatch: pytest.MonkeyPatch, empty_cache: Path
) -> None:
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", "http://127.0.0.1:9/")
    tree = package_cache.ensure_postgres("18.6")
    assert "(PostgreSQL) 18.6" in package_cache._version_output(tree)
    assert not {"vector", "uuid-ossp"} & extension_names(tree)
    with pytest.raises(RuntimeUnavailableError, match=r"127\.0\.0\.1:9.*Connection refused"):
        package_cache.ensure_postgres("17.10")
    assert [name for name in cached_folders(empty_cache) if not name.endswith(".download")] == [tree.name]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("command", "reason"),
    [
        (["sh", "-c", "echo 'no route to host' >&2; exit 2"], "no route to host"),
        (["there-is-no-such-program"], "No such file or directory"),
    ],
)
def test_failed_download_reports_installer_error_and_leaves_no_folder(
    monkeypatch: pytest.MonkeyPatch, empty_cache: Path, command: list[str], reason: str
) -> None:
    monkeypatch.setattr(installer, "_installer_command", lambda: command)
    with pytest.raises(RuntimeUnavailableError, match="Connect to the network") as caught:
        package_cache.ensure_postgres("18.6")
    assert reason in str(caught.value)
    assert len(str(caught.value)) < 1000
    assert cached_folders(empty_cache) == []


@pytest.fixture
def installs(monkeypatch: pytest.MonkeyPatch) -> Installs:
    """Replace conda-forge with a fake, and return the list of packages requested from it."""
    requested: Installs = []

    def install(specs: Sequence[str], staging: Path, _target: Path) -> None:
        requested.append(specs[0])
        write_fake_postgres(staging / "tree", specs[0].split()[1].removesuffix(".*"))

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=install)
    return requested


def write_fake_postgres(tree: Path, version: str) -> None:
    (tree / "bin").mkdir(parents=True)
    (tree / "bin/postgres").write_text(f"#!/bin/sh\necho 'postgres (PostgreSQL) {version}'\n")
    (tree / "bin/postgres").chmod(0o755)


@pytest.mark.usefixtures("empty_cache")
def test_concurrent_requests_install_postgres_once(installs: Installs) -> None:
    with ThreadPoolExecutor(2) as pool:
        first, second = pool.map(package_cache.ensure_postgres, ["17.10", "17.10"])
    assert first == second == package_cache.find_cached_postgres("17.10")
    assert installs == ["postgresql 17.10.*"]


@pytest.mark.usefixtures("installs")
def test_staging_folder_of_killed_install_is_removed(empty_cache: Path) -> None:
    stale = (
        empty_cache / f".{package_cache.install_path(empty_cache.parent, 'postgresql-17.10').name}.new-0123"
    )
    stale.mkdir(parents=True)
    tree = package_cache.ensure_postgres("17.10")
    assert cached_folders(empty_cache) == [tree.name]


@pytest.mark.parametrize(
    "ensure",
    [lambda: package_cache.ensure_postgres("18.6"), binaries.default_binaries],
    ids=["18.6", "default"],
)
def test_interrupted_download_is_kept_and_no_fallback_is_started(
    monkeypatch: pytest.MonkeyPatch, empty_cache: Path, ensure: Callable[[], object]
) -> None:
    targets = []

    def interrupt(_specs: Sequence[str], _staging: Path, target: Path) -> None:
        targets.append(target)
        (download_folder(target) / ARCHIVES_FOLDER).mkdir(parents=True, exist_ok=True)
        (download_folder(target) / ARCHIVES_FOLDER / "postgresql.conda").write_text("half")
        raise DownloadInterruptedError("the next attempt resumes")

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=interrupt)
    monkeypatch.setattr(package_cache, "_overlay_pypi_postgres", interrupt)
    with pytest.raises(DownloadInterruptedError, match="resumes"):
        ensure()
    (target,) = targets
    assert cached_folders(empty_cache) == [download_folder(target).name]


@pytest.mark.usefixtures("empty_cache")
def test_identical_libraries_of_two_versions_are_hard_linked(monkeypatch: pytest.MonkeyPatch) -> None:
    def install(specs: Sequence[str], staging: Path, _target: Path) -> None:
        version = specs[0].split()[1].removesuffix(".*")
        write_fake_postgres(staging / "tree", version)
        (staging / "tree/lib").mkdir()
        (staging / "tree/lib/libicudata.so").write_text("the same")
        (staging / "tree/lib/libpq.so").write_text(version)

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=install)
    first, second = (package_cache.ensure_postgres(version) / "lib" for version in ("17.10", "18.6"))
    assert (first / "libicudata.so").samefile(second / "libicudata.so")
    assert [(lib / "libpq.so").read_text() for lib in (first, second)] == ["17.10", "18.6"]
    assert len(list(second.iterdir())) == 2


def test_download_that_cannot_run_reports_its_error_and_is_not_cached(
    monkeypatch: pytest.MonkeyPatch, empty_cache: Path
) -> None:
    def install(_specs: Sequence[str], staging: Path, _target: Path) -> None:
        write_fake_postgres(staging / "tree", "17.10")
        (staging / "tree/bin/postgres").write_text(
            "#!/bin/sh\necho 'libxml2.so.2: not found' >&2; exit 127\n"
        )

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=install)
    with pytest.raises(RuntimeUnavailableError, match=r"tried: libxml2\.so\.2: not found$"):
        package_cache.ensure_postgres("17.10")
    assert cached_folders(empty_cache) == []


@pytest.mark.usefixtures("installs")
def test_moved_cache_folder_causes_reinstall(monkeypatch: pytest.MonkeyPatch, empty_cache: Path) -> None:
    """The moved installation is unusable, because PostgreSQL would look for its time zones in the old place."""
    package_cache.ensure_postgres("17.10")
    moved = empty_cache.parent.with_name("moved")
    empty_cache.parent.rename(moved)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: moved)
    assert package_cache.find_cached_postgres("17.10") is None
    assert package_cache.ensure_postgres("17.10").parent == moved / "packages"


@pytest.mark.parametrize(
    ("recorded", "available", "expected"),
    [
        ("uv", ("uv", "pip"), "uv"),
        ("pip", ("uv", "pip"), "pip"),
        ("conda", ("uv", "pip"), "uv"),
        ("uv", ("pip",), "pip"),
        ("pip", ("uv",), "uv"),
    ],
)
def test_installer_that_created_virtualenv_is_preferred_if_available(
    monkeypatch: pytest.MonkeyPatch, recorded: str, available: tuple[str, ...], expected: str
) -> None:
    monkeypatch.delenv("UV", raising=False)
    monkeypatch.setattr(installer, "_recorded_installer", lambda: recorded)
    patch_everywhere(monkeypatch, shutil, which=lambda name: name if name in available else None)
    finder = SimpleNamespace(find_spec=lambda name: name if name in available else None)
    monkeypatch.setattr("aurora_lab.emulator.runtime.installer.PathFinder", finder)
    assert installer._installer_command()[:-1][-1] == {"uv": "uv", "pip": "-m"}[expected]


@pytest.mark.slow
def test_pip_download_ignores_pip_user_settings_and_requires_python(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """pip rejects --target together with PIP_USER=1, and this wheel requires Python 99."""
    pip = shutil.which("pip")
    if pip is None:
        pytest.skip("there is no pip on this machine")
    with zipfile.ZipFile(tmp_path / "server-1.0-py3-none-any.whl", "w") as wheel:
        metadata = "Metadata-Version: 2.1\nName: server\nVersion: 1.0\nRequires-Python: >=99\n"
        wheel.writestr("server-1.0.dist-info/METADATA", metadata)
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
def test_inaccessible_home_falls_back_to_private_temp_cache(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """`su` and containers can leave HOME pointing to another user's folder."""
    home = tmp_path / "home"
    home.mkdir(mode=0)
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    cache = package_cache.cache_folder()
    assert cache.parent == tmp_path
    assert package_cache.find_cached_postgres("17.10") in (
        None,
        *package_cache.SHARED_CACHE.glob("packages/*"),
    )
    cache.chmod(0o777)
    with pytest.raises(RuntimeUnavailableError, match="XDG_CACHE_HOME"):
        package_cache.cache_folder()


@pytest.mark.parametrize(
    "fetch",
    [lambda: package_cache.ensure_postgres("18.6"), lambda: postgis.ensure_postgis(18)],
    ids=["PostgreSQL", "PostGIS"],
)
@pytest.mark.usefixtures("empty_cache")
def test_missing_installer_error_names_uv_and_pip_instead_of_network(
    monkeypatch: pytest.MonkeyPatch, fetch: Callable[[], object]
) -> None:
    monkeypatch.delenv("UV", raising=False)
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr(installer, "PathFinder", SimpleNamespace(find_spec=lambda _name: None))
    with pytest.raises(RuntimeUnavailableError, match="uv or pip: install uv") as caught:
        fetch()
    assert "network" not in str(caught.value)

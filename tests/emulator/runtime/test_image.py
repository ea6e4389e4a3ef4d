"""Tests the node image that is built from a small fake machine's files, on a fake engine."""

import platform
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from docker.errors import ContainerError

from aurora_lab.emulator.runtime import binaries, image, locales, versions
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import Binaries
from aurora_lab.emulator.runtime.image import NodeImage
from support.fakes.container_engine import IMAGE_ID, FakeEngine, rejection
from support.fakes.processes import write_script
from support.fakes.script import patch_everywhere, patch_imports

NAME = "aurora-lab/postgres:17"


def install_postgresql(machine: Path, version: str) -> Binaries:
    tree = machine / version
    write_script(tree / "bin/postgres", version).chmod(0o722)
    write_script(
        tree / "bin/pg_config", f"[ $1 = --configure ] && echo \"'--with-system-tzdata={machine}/zoneinfo'\""
    )
    (tree / "bin/postmaster").symlink_to("postgres")
    write_script(tree / "lib/libpq.so.5", "").chmod(0o600)
    (tree / "lib").chmod(0o700)
    return Binaries(tree / "bin", version, "a test", {})


@pytest.fixture
def machine(fake_engine: FakeEngine, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> SimpleNamespace:
    """A machine with PostgreSQL 17, a shell and `ldd`, whose engine has no image yet."""
    state = SimpleNamespace(binaries=install_postgresql(tmp_path, "17.10"))
    programs = {name: str(write_script(tmp_path / "tools" / name, name)) for name in ("sh", "ldd")}
    for name in (
        "zoneinfo/UTC",
        "zoneinfo/posix/UTC",
        "zoneinfo/right/UTC",
        "zoneinfo/posixrules",
        "wheel/libz.so",
    ):
        write_script(tmp_path / name, "")
    run = subprocess.run

    def run_with_fake_ldd(command: list[str], **options: Any) -> subprocess.CompletedProcess[str]:
        if command[0] != "ldd":
            return run(command, **options)
        libraries = [
            tmp_path / "wheel/libz.so",
            tmp_path / "gone.so",
            state.binaries.folder.parent / "lib/libpq.so.5",
        ]
        output = "\tlinux-vdso.so.1 (0x1)\n" + "".join(
            f"\t{file.name} => {file} (0x2)\n" for file in libraries
        )
        return run(["sh", "-c", 'printf %s "$0"; exit 1', output], **options)

    fake_engine.images.clear()
    fake_engine.description = {"Os": platform.system().lower(), "Arch": platform.machine()}
    patch_everywhere(monkeypatch, shutil, which=programs.get)
    patch_everywhere(monkeypatch, subprocess, run=run_with_fake_ldd)
    patch_imports(monkeypatch, image, binaries, find_binaries=lambda: state.binaries)
    patch_imports(
        monkeypatch, image, versions, ensure_binaries=lambda version: install_postgresql(tmp_path, version)
    )
    patch_everywhere(
        monkeypatch, locales, unpack_bundled_locale=lambda folder: (folder / "en_US.utf8").mkdir()
    )
    return state


@pytest.mark.usefixtures("machine")
def test_image_has_what_a_server_needs_and_any_user_can_read_it(
    fake_engine: FakeEngine, tmp_path: Path
) -> None:
    assert image.ensure_image(fake_engine.connect()) == NodeImage("sha256:1", NAME, "17.10", newly_built=True)
    (built,) = fake_engine.imports
    zoneinfo = f"{tmp_path}/zoneinfo".lstrip("/")
    assert {name: built.entries[name].mode & 0o7777 for name in built.contents} == {
        "opt/postgresql/bin/postgres": 0o755,
        "opt/postgresql/bin/pg_config": 0o755,
        "opt/postgresql/bin/locale": 0o755,
        "opt/postgresql/lib/libpq.so.5": 0o644,
        "opt/postgresql/lib/libz.so": 0o755,
        "usr/bin/sh": 0o755,
        "etc/passwd": 0o644,
        "etc/group": 0o644,
        "etc/nsswitch.conf": 0o644,
        f"{zoneinfo}/UTC": 0o755,
        f"{zoneinfo}/posixrules": 0o755,
    }
    folders = {name: entry.mode & 0o1777 for name, entry in built.entries.items() if entry.isdir()}
    assert folders.pop("tmp") == 0o1777
    assert set(folders.values()) == {0o755}
    assert {"etc", "run", "usr/lib/locale/en_US.utf8", "opt/postgresql/lib"} <= set(folders)
    assert {name: entry.linkname for name, entry in built.entries.items() if entry.issym()} == {
        "bin": "usr/bin",
        "opt/postgresql/bin/postmaster": "postgres",
    }
    server = built.entries["opt/postgresql/bin/postgres"]
    assert (server.uid, server.gid, server.uname, server.gname) == (0, 0, "root", "root")
    accounts = [
        line.split(":")[:3]
        for name in ("etc/passwd", "etc/group")
        for line in built.contents[name].decode().splitlines()
    ]
    assert accounts == [["root", "x", "0"], ["nobody", "x", "65534"]] * 2
    assert [change for change in built.changes if change.startswith("ENV")] == [
        "ENV PATH=/opt/postgresql/bin:/usr/local/bin:/usr/bin:/bin",
        "ENV LC_ALL=C",
    ]


def test_image_is_rebuilt_only_if_the_binaries_change(
    fake_engine: FakeEngine, machine: SimpleNamespace, tmp_path: Path
) -> None:
    client = fake_engine.connect()
    first = image.ensure_image(client)
    assert image.ensure_image(client) == replace(first, newly_built=False) == image.find_image(client, NAME)
    machine.binaries = replace(
        install_postgresql(tmp_path, "17.11"), environment={"LD_LIBRARY_PATH": str(tmp_path)}
    )
    assert image.ensure_image(client) == NodeImage("sha256:2", NAME, "17.11", newly_built=True)
    assert "ENV LD_LIBRARY_PATH=/opt/postgresql/lib" in fake_engine.imports[-1].changes
    machine.binaries = install_postgresql(tmp_path, "16.4")
    assert image.ensure_image(client).name == "aurora-lab/postgres:16"


@pytest.mark.usefixtures("machine")
@pytest.mark.parametrize(("version", "older_majors"), [("18.1", ("17",)), ("17.11", ()), ("16.4", ())])
def test_image_of_a_later_major_version_has_the_default_binaries_for_upgrades(
    fake_engine: FakeEngine, version: str, older_majors: tuple[str, ...]
) -> None:
    built = image.ensure_image_for_version(fake_engine.connect(), version)
    assert built == NodeImage("sha256:1", f"aurora-lab/postgres:{version}", version, True, older_majors)
    (imported,) = fake_engine.imports
    servers = {
        name: (content.split()[-1].decode(), imported.entries[name].mode & 0o777)
        for name, content in imported.contents.items()
        if name.endswith("/postgres")
    }
    older = {"opt/postgresql-17/bin/postgres": ("17.10", 0o755)} if older_majors else {}
    assert servers == {"opt/postgresql/bin/postgres": (version, 0o755), **older}


@pytest.mark.usefixtures("machine")
def test_image_from_the_dockerfile_is_kept_and_asked_for_its_version(fake_engine: FakeEngine) -> None:
    fake_engine.add_image(NAME, IMAGE_ID, None)
    fake_engine.version_output = b"postgres (PostgreSQL) 17.4 (Debian 17.4-1)\n"
    assert image.ensure_image(fake_engine.connect()) == NodeImage(IMAGE_ID, NAME, "17.4")
    fake_engine.errors["run"] = [ContainerError(None, 127, "postgres", NAME, "not found")]
    with pytest.raises(RuntimeUnavailableError, match=f"{NAME}.* has no working PostgreSQL: .*not found"):
        image.ensure_image(fake_engine.connect())
    assert fake_engine.imports == []


@pytest.mark.usefixtures("machine")
def test_refused_or_lost_image_is_reported(fake_engine: FakeEngine, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_engine.errors["import_image"] = [rejection("disk full")]
    with pytest.raises(RuntimeUnavailableError, match=f"refused the image {NAME}: disk full"):
        image.ensure_image(fake_engine.connect())
    monkeypatch.setattr(fake_engine, "add_image", lambda *_: None)
    with pytest.raises(RuntimeUnavailableError, match=f"accepted the image {NAME}, but can't find it"):
        image.ensure_image(fake_engine.connect())


@pytest.mark.usefixtures("machine")
def test_unreadable_file_is_reported(fake_engine: FakeEngine, tmp_path: Path) -> None:
    (tmp_path / "tools/sh").unlink()
    with pytest.raises(RuntimeUnavailableError, match=r"could not be created \(.*tools/sh"):
        image.ensure_image(fake_engine.connect())


@pytest.mark.usefixtures("machine")
def test_command_says_whether_it_built_found_or_lacks_the_image(
    fake_engine: FakeEngine, capsys: pytest.CaptureFixture[str]
) -> None:
    codes = [image.main(), image.main()]
    fake_engine.description["Os"] = "other"
    codes.append(image.main())
    fake_engine.images.clear()
    codes.append(image.main())
    assert (codes, fake_engine.open_clients) == ([0, 0, 0, 1], [])
    *successes, failure = capsys.readouterr().out.splitlines()
    assert successes == [
        f"{verb} the image {NAME} with PostgreSQL 17.10" for verb in ("built", "found", "found")
    ]
    assert failure.endswith(f"Build it with `docker build -t {NAME} docker/postgres`.")


def test_sandbox_does_not_build_the_image_that_makes_regions_use_containers(fake_engine, machine):
    client = fake_engine.connect()
    assert image.ensure_sandbox_image(client).version == machine.binaries.version
    assert image.find_image(client, NAME) is None

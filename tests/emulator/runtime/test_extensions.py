"""Tests patching the lab's copy of PostgreSQL so that it has only Aurora's extensions."""

from pathlib import Path

from aurora_lab.emulator.runtime import extensions, postgis, rdsutils


def create_fake_installation(tree: Path, *controls: str) -> Path:
    """Create a minimal PostgreSQL tree with plpgsql and these extensions."""
    (tree / "lib").mkdir(parents=True)
    (tree / "share/extension").mkdir(parents=True)
    (tree / "lib/plpgsql.so").touch()
    for name in ("plpgsql", *controls):
        (tree / f"share/extension/{name}.control").write_text(f"comment = '{name}'\n")
    return tree


def extension_names(tree: Path) -> set[str]:
    return {control.stem for control in tree.glob("share/extension/*.control")}


def test_patch_adds_aurora_extensions_and_removes_unsupported_ones(tmp_path: Path) -> None:
    tree = create_fake_installation(tmp_path, "pageinspect", "file_fdw", "amcheck", "hstore_plpython3u")
    extensions.patch_extensions(tree, rdsutils.MAJORS[0])
    on_request = postgis.EXTENSIONS if rdsutils.find_compiled_library(rdsutils.MAJORS[0]) else ()
    assert extension_names(tree) == {"plpgsql", "amcheck", "uuid-ossp", *on_request}
    assert "trusted = true" in (tree / "share/extension/amcheck.control").read_text()
    assert (tree / "share/extension/uuid-ossp--1.1.sql").stat().st_mode & 0o777 == 0o644
    assert (tree / "lib/rdsutils.so").is_file() == (
        rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is not None
    )


def test_patch_keeps_existing_uuid_ossp(tmp_path: Path) -> None:
    tree = create_fake_installation(tmp_path, "uuid-ossp")
    extensions.patch_extensions(tree, rdsutils.MAJORS[0])
    assert (tree / "share/extension/uuid-ossp.control").read_text() == "comment = 'uuid-ossp'\n"
    assert not (tree / "share/extension/uuid-ossp--1.1.sql").exists()


def test_rdsutils_library_is_omitted_for_unsupported_version_or_platform(tmp_path: Path) -> None:
    tree = create_fake_installation(tmp_path)
    extensions.patch_extensions(tree, max(rdsutils.MAJORS) + 1)
    assert not (tree / "lib/rdsutils.so").exists()
    assert rdsutils.find_compiled_library(rdsutils.MAJORS[0], "plan9", "x86_64") is None

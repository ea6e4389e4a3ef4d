"""What the lab changes in its own copy of PostgreSQL, so that it has Aurora's extensions and no others."""

from __future__ import annotations

from pathlib import Path

from aurora_lab.emulator.runtime import extensions, postgis, rdsutils


def a_postgresql(tree: Path, *controls: str) -> Path:
    """A tree with the files that say where libraries and extensions lie."""
    (tree / "lib").mkdir(parents=True)
    (tree / "share/extension").mkdir(parents=True)
    (tree / "lib/plpgsql.so").touch()
    for name in ("plpgsql", *controls):
        (tree / f"share/extension/{name}.control").write_text(f"comment = '{name}'\n")
    return tree


def names(tree: Path) -> set[str]:
    return {control.stem for control in tree.glob("share/extension/*.control")}


def test_what_aurora_has_is_added_and_what_it_has_not_is_taken_out(tmp_path: Path) -> None:
    tree = a_postgresql(tmp_path, "pageinspect", "file_fdw", "amcheck", "hstore_plpython3u")
    extensions.patch_extensions(tree, rdsutils.MAJORS[0])
    on_request = postgis.EXTENSIONS if rdsutils.find_compiled_library(rdsutils.MAJORS[0]) else ()
    assert names(tree) == {"plpgsql", "amcheck", "uuid-ossp", *on_request}
    assert "trusted = true" in (tree / "share/extension/amcheck.control").read_text()
    assert (tree / "share/extension/uuid-ossp--1.1.sql").stat().st_mode & 0o777 == 0o644
    assert (tree / "lib/rdsutils.so").is_file() == (
        rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is not None
    )


def test_an_own_uuid_ossp_stays(tmp_path: Path) -> None:
    tree = a_postgresql(tmp_path, "uuid-ossp")
    extensions.patch_extensions(tree, rdsutils.MAJORS[0])
    assert (tree / "share/extension/uuid-ossp.control").read_text() == "comment = 'uuid-ossp'\n"
    assert not (tree / "share/extension/uuid-ossp--1.1.sql").exists()


def test_the_library_is_for_one_major_version(tmp_path: Path) -> None:
    tree = a_postgresql(tmp_path)
    extensions.patch_extensions(tree, max(rdsutils.MAJORS) + 1)
    assert not (tree / "lib/rdsutils.so").exists()
    assert rdsutils.find_compiled_library(rdsutils.MAJORS[0], "plan9", "x86_64") is None

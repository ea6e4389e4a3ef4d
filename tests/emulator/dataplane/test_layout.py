"""Reading the files in a cluster's folder."""

from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.layout import volume_major_version


@pytest.mark.extended
def test_volume_major_version_ignores_torn_pg_version_files(tmp_path: Path) -> None:
    """A power cut can tear the file. The version in the cluster's document is used then."""
    for name, text in (("db-1", ""), ("db-2", "\0\0\0"), ("db-3", "1"), ("db-4", "18\n")):
        assert volume_major_version(tmp_path) is None
        data = tmp_path / "instances" / name
        data.mkdir(parents=True)
        (data / "PG_VERSION").write_text(text)
    assert volume_major_version(tmp_path) == "18"

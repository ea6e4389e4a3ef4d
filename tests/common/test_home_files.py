"""Tests how a home reads `region.json` and reports misplaced data."""

import json
import shutil
from pathlib import Path

import pytest

from aurora_lab.common.home import SHARED_MEMORY_DIR, Home, RegionInfo
from support.live.region import make_short_temp_folder


def test_info_is_none_if_region_json_is_truncated_or_incomplete(tmp_path: Path) -> None:
    home = Home(tmp_path)
    info = RegionInfo(1, 2, "127.0.0.1", 5432, "token", "us-west-2", "embedded")
    home.write_info(info)
    assert home.info() == info
    assert home.info_file.stat().st_mode & 0o077 == 0
    text = home.info_file.read_text()
    for cut in range(len(text)):
        home.info_file.write_text(text[:cut])
        assert home.info() is None
    home.info_file.write_text(json.dumps({"pid": 1}))
    assert home.info() is None


@pytest.mark.skipif(not SHARED_MEMORY_DIR.is_dir(), reason="this system has no memory-backed disk")
def test_misplaced_data_message_explains_memory_mode_and_closed_parent(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("os.geteuid", lambda: 0)
    folder = make_short_temp_folder()
    home = Home(folder / "closed" / "home")
    try:
        (home.folder / "data" / "clusters" / "cluster-1").mkdir(parents=True)
        assert home.data == home.folder / "data"
        assert home.misplaced_data_message() == ""
        monkeypatch.setenv("AURORA_LAB_MEMORY", "1")
        assert "without AURORA_LAB_MEMORY" in home.misplaced_data_message()
        monkeypatch.delenv("AURORA_LAB_MEMORY")
        home.folder.parent.chmod(0o700)
        assert f"chmod o+x {home.folder.parent}`" in home.misplaced_data_message()
    finally:
        shutil.rmtree(folder)

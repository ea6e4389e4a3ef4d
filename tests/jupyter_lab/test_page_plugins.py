"""Tests that no browser runs a stale copy of our scripts."""

import json
import shutil
from pathlib import Path

import pytest

from aurora_lab.jupyter import page_plugins
from aurora_lab.jupyter.console_app import SCRIPT_PATH, create_jupyter_console


def install(data):
    page_plugins.install_extension(data)
    extension = data / "labextensions" / "aurora-lab"
    return extension / json.loads((extension / "package.json").read_text())["jupyterlab"]["_build"]["load"]


@pytest.mark.parametrize("name", ["page_plugins.js", "course_plugins.css", "live_map.js"])
def test_address_changes_with_each_file_and_the_old_files_go(tmp_path, monkeypatch, name):
    monkeypatch.setattr(
        page_plugins, "FILES", [Path(shutil.copy(path, tmp_path)) for path in page_plugins.FILES]
    )
    before = install(tmp_path)
    assert install(tmp_path) == before
    (tmp_path / name).write_text("/* new */")
    after = install(tmp_path)
    assert after.with_name(name).read_text() == "/* new */"
    assert list(after.parents[1].iterdir()) == [after.parent] != [before.parent]


def test_consoles_scripts_and_style_sheets_are_revalidated(home, region):
    app = create_jupyter_console(home, b"secret")
    for path in (SCRIPT_PATH, "static/console.js", "static/console.css"):
        with app.test_client().get(f"/{path}") as response:
            assert response.status_code == 200, region.calls
            assert response.headers["Cache-Control"] in ("no-cache", "no-store")

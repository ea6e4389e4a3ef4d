"""Installs the JupyterLab front-end extension that adds the Points button and the console, and refreshes the home
page.
"""

from __future__ import annotations

import json
import shutil
from pathlib import Path

SCRIPT = Path(__file__).with_suffix(".js")
MODULES = ("course_plugins.js", "course_plugins.css", "lesson_flow.js")
"""Files that the script loads from its own folder."""
PACKAGE_JSON = {
    "name": "aurora-lab",
    "version": "1.0.0",
    "jupyterlab": {
        "extension": True,
        "_build": {"load": f"static/{SCRIPT.name}", "extension": "./extension"},
    },
}


def install_extension(data_dir: Path) -> None:
    """Copy the extension into a Jupyter data directory. Raise OSError on failure."""
    folder = data_dir / "labextensions" / "aurora-lab"
    (folder / "static").mkdir(parents=True, exist_ok=True)
    for name in (SCRIPT.name, *MODULES):
        shutil.copyfile(SCRIPT.with_name(name), folder / "static" / name)
    (folder / "package.json").write_text(json.dumps(PACKAGE_JSON), encoding="utf-8")

"""An extension of JupyterLab's page: the Points button, and a home page that stays up to date."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

SCRIPT = Path(__file__).with_suffix(".js")
PACKAGE = {
    "name": "aurora-lab",
    "version": "1.0.0",
    "jupyterlab": {
        "extension": True,
        "_build": {"load": f"static/{SCRIPT.name}", "extension": "./extension"},
    },
}


def install(data: Path) -> None:
    """Put the extension into a folder of Jupyter's data. Raises OSError."""
    folder = data / "labextensions" / "aurora-lab"
    (folder / "static").mkdir(parents=True, exist_ok=True)
    shutil.copyfile(SCRIPT, folder / "static" / SCRIPT.name)
    (folder / "package.json").write_text(json.dumps(PACKAGE), encoding="utf-8")

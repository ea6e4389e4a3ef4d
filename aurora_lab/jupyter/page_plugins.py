"""Installs the JupyterLab front-end extension that adds the lessons' buttons, the live map and the console."""

import hashlib
import json
import shutil
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.course import views

SCRIPT = Path(__file__).with_name("static") / "page_plugins.js"
VIEWS = Path(views.__file__).parent
FILES = (
    *sorted(SCRIPT.parent.glob("*.js")),
    *sorted(SCRIPT.parent.glob("*.css")),
    *(VIEWS / name for name in ("live_map.js", "live_map.css", "failover_player.css")),
)
"""The script, and the files that it may load from its own folder."""


def install_extension(data_dir: Path) -> None:
    """Copy the extension into a Jupyter data directory, in place of any other version. Raise OSError on failure.

    JupyterLab lets browsers keep an extension's files for a year, so their folder is named after their content.
    """
    files = {path.name: path.read_bytes() for path in FILES}
    digest = hashlib.sha256(b"\0".join(files.values())).hexdigest()[:16]
    extension = data_dir / "labextensions" / "aurora-lab"
    folder = extension / "static" / digest
    if not folder.is_dir():
        shutil.rmtree(folder.parent, ignore_errors=True)
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        write_atomically(folder / name, content)
    build = {"load": f"static/{digest}/{SCRIPT.name}", "extension": "./extension"}
    package = {"name": "aurora-lab", "version": "1.0.0", "jupyterlab": {"extension": True, "_build": build}}
    write_atomically(extension / "package.json", json.dumps(package).encode())

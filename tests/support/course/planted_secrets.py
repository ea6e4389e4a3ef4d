"""A copy of the project in which a teacher has written secrets."""

import shutil
from pathlib import Path

from support import ROOT

MARKER = b"a-teachers-" + b"planted-secret"
COPIED = "aurora_lab checks docker docs lessons solutions .dockerignore .gitignore LICENSE README.md pyproject.toml"
SECRET_FILES = ("sign_in.py", "secrets.yaml", "values.yaml", "jupyterhub_config.py")
"""A teacher may have put the passwords into `values.yaml`."""


def copy_with_secrets(folder: Path) -> Path:
    for name in COPIED.split():
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(ROOT / name, folder)
    for name in SECRET_FILES:
        with (folder / "docker/workshop" / name).open("ab") as file:
            file.write(b"# " + MARKER + b"\n")
    return folder

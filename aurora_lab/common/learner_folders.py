"""The layout of a class's folder, which a workshop writes and the grader reads: one folder for each learner."""

import re
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.home import Home

WORKSPACE_FOLDER_NAME = "aurora-lab"
HOME_FOLDER_NAME = "region"
"""The name of the region's home inside a learner's folder."""
TEACHER_USER = "teacher"
"""The JupyterHub user who isn't a learner."""
TEACHERS_COPY = re.compile(r"\.teacher(-\d+)?\.ipynb$")
"""The name of a teacher's copy. Among a learner's notebooks, it doesn't count as their work."""
TYPED_NAME_FILE = "name.txt"
"""In a learner's folder: the name as typed, which JupyterHub converts to lowercase."""


def record_typed_name(folder: Path, typed_name: str) -> None:
    """Keep the capitals of a name that the hub has accepted."""
    with suppress(OSError):
        (learner_folder := folder / typed_name.lower()).mkdir(parents=True, exist_ok=True)
        (learner_folder / TYPED_NAME_FILE).write_text(typed_name, encoding="utf-8")


def read_typed_name(learner_folder: Path) -> str:
    """Return a learner's name as typed. Learners can edit the file, so accept only differences in case."""
    name = learner_folder.name
    with suppress(OSError, ValueError), (learner_folder / TYPED_NAME_FILE).open(encoding="utf-8") as file:
        if (typed_name := file.read(2 * len(name))).lower() == name:
            return typed_name
    return name


def list_homes(folder: Path) -> dict[str, Home]:
    return {
        path.parent.name: Home(path) for path in sorted(folder.glob(f"*/{HOME_FOLDER_NAME}")) if path.is_dir()
    }

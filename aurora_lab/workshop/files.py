"""Says which of a learner's files are reported to the class service, and packs those of a class.

The service keeps its copies in the layout of a learner's home folder, so the same code reads both.
"""

from __future__ import annotations

import re
import tarfile
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile

from aurora_lab.common.home import Home
from aurora_lab.common.learner_folders import (
    HOME_FOLDER_NAME,
    TYPED_NAME_FILE,
    WORKSPACE_FOLDER_NAME,
    read_typed_name,
)
from aurora_lab.course.places import find_places
from aurora_lab.course.workspace import Workspace

SCAN_SECONDS = 0.5
"""How often a learner's server looks for changed files."""
CHECK_IN_SECONDS = 2
"""How often it asks for the teacher's instructions."""
REPORTED_FILE = re.compile(
    r"region/(progress\.txt|course/(lesson-[0-9]{2}\.json|night\.json|checkpoint\.txt))"
    r"|aurora-lab/[^/\0.][^/\0]*\.ipynb"
)


def list_reported_files(home: Path, workspace: Path) -> Iterator[tuple[str, Path]]:
    """Yield each file's name in a report, and its path. Records come first, because the dashboard waits for them."""
    for prefix, folder, pattern in (
        (f"{HOME_FOLDER_NAME}/course", home / "course", "*"),
        (HOME_FOLDER_NAME, home, "progress.txt"),
        (WORKSPACE_FOLDER_NAME, workspace, "*.ipynb"),
    ):
        for path in folder.glob(pattern):
            if REPORTED_FILE.fullmatch(name := f"{prefix}/{path.name}") and path.is_file():
                yield name, path


def write_notebooks_zip(path: Path, homes: Mapping[str, Home]) -> None:
    """Write the notebooks that the learners have worked in, for `aurora-lab grade`. Raises OSError."""
    lessons = {lesson.name for lesson in find_places().lessons.iterdir()}
    with ZipFile(path, "w", ZIP_DEFLATED, strict_timestamps=False) as archive:
        for home in homes.values():
            workspace = Workspace(home.folder.parent / WORKSPACE_FOLDER_NAME)
            learner = read_typed_name(home.folder.parent).replace("\\", "_")
            for file in filter(workspace.has_own_work, sorted(workspace.folder.glob("[!.]*.ipynb"))):
                # The grader would believe a name that looks like someone else's upload to a learning platform.
                name = file.name if file.name in lessons else re.sub(r"[\W_]", "-", file.stem) + ".ipynb"
                with suppress(FileNotFoundError):
                    archive.write(file, f"{learner}/{WORKSPACE_FOLDER_NAME}/{name}")


def write_records_tar(path: Path, homes: Mapping[str, Home]) -> None:
    """Write what `aurora-lab class` reads. Unlike a zip, a tar has the files' times in UTC. Raises OSError."""
    with tarfile.open(path, "w") as archive:
        for name, home in homes.items():
            for file in (HOME_FOLDER_NAME, TYPED_NAME_FILE):
                with suppress(FileNotFoundError):
                    archive.add(home.folder.parent / file, f"{name}/{file}")

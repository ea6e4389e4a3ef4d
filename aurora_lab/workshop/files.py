"""Says which of a learner's files are reported to the class service, and packs those of a class.

The service keeps its copies in the layout of a learner's home folder, so the same code reads both.
"""

import io
import json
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
from aurora_lab.course.formats import notebooks
from aurora_lab.course.lesson_notebooks import find_notebooks
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.workspace import Workspace, list_notebooks
from aurora_lab.workshop.counts import count_lessons

SCAN_SECONDS = 0.5
"""How often a learner's server looks for changed files."""
CHECK_IN_SECONDS = 2
"""How often it asks for the teacher's instructions."""
REPORTED_FILE = re.compile(
    r"region/(progress\.txt|course/(lesson-[0-9]{2}\.json|night\.json|checkpoint\.txt))"
    r"|aurora-lab/[^/\0.][^/\0]*\.ipynb"
)
MISSING_FILE = "missing.txt"


def list_reported_files(home: Path, workspace: Path) -> Iterator[tuple[str, Path]]:
    """Yield each file's name in a report, and its path. Records come first, because the dashboard waits for them."""
    for prefix, folder, pattern in (
        (f"{HOME_FOLDER_NAME}/course", home / "course", "*"),
        (HOME_FOLDER_NAME, home, "progress.txt"),
    ):
        for path in folder.glob(pattern):
            if REPORTED_FILE.fullmatch(name := f"{prefix}/{path.name}") and path.is_file():
                yield name, path
    for name, path in name_notebooks(workspace).items():
        yield f"{WORKSPACE_FOLDER_NAME}/{name}", path


def name_notebooks(workspace: Path) -> dict[str, Path]:
    """Give each lesson's notebook the lesson's file name, and any other a name that is made of its path."""
    catalog = read_catalog(find_places().lessons)
    of_lessons = find_notebooks(workspace, catalog)
    named = {entry.path.name: of_lessons[entry.number] for entry in catalog}
    taken = set(of_lessons.values())
    for path in list_notebooks(workspace):
        if path not in taken:
            # The grader would believe a name that looks like someone else's upload to a learning platform.
            stem = re.sub(r"[\W_]", "-", str(path.relative_to(workspace).with_suffix("")))
            while (name := f"{stem}.ipynb") in named:
                stem += "-"
            named[name] = path
    return {name: path for name, path in named.items() if path.is_file()}


def is_free_of_links(path: Path, home: Home) -> bool:
    """Return whether a path in a learner's folder has no symbolic link, which could lead to somebody else's file."""
    learners = home.folder.parent.parent
    return path.resolve() == learners.resolve() / path.relative_to(learners)


def write_notebooks_zip(path: Path, homes: Mapping[str, Home]) -> None:
    """Write the notebooks that the learners have worked in, for `aurora-lab grade`. Raises OSError.

    If solved exercises have no notebook, MISSING_FILE says whose.
    """
    catalog = read_catalog(find_places().lessons)
    missing = []
    with ZipFile(path, "w", ZIP_DEFLATED, strict_timestamps=False) as archive:
        for home in homes.values():
            learner = read_typed_name(home.folder.parent)
            workspace = Workspace(home.folder.parent / WORKSPACE_FOLDER_NAME)
            written = set()
            for name, file in name_notebooks(workspace.folder).items():
                with suppress(FileNotFoundError, PermissionError):
                    if is_free_of_links(file, home) and workspace.has_own_work(file):
                        archive.write(
                            file, "/".join([learner.replace("\\", "_"), WORKSPACE_FOLDER_NAME, name])
                        )
                        written.add(name)
            missing += [
                f"{learner} has solved {', '.join(counts.solved)}, but there is no notebook of that lesson.\n"
                for entry, counts in count_lessons(home, catalog).items()
                if counts.solved and entry.path.name not in written
            ]
        if missing:
            archive.writestr(MISSING_FILE, "".join(missing))


def read_missing(path: Path) -> str:
    """Return what a zip file of notebooks says that it lacks."""
    with ZipFile(path) as archive:
        return archive.read(MISSING_FILE).decode() if MISSING_FILE in archive.namelist() else ""


def write_records_tar(path: Path, homes: Mapping[str, Home]) -> None:
    """Write what `aurora-lab class` reads. Unlike a zip, a tar has the files' times in UTC. Raises OSError."""
    catalog = read_catalog(find_places().lessons)
    with tarfile.open(path, "w") as archive:
        for name, home in homes.items():
            for file in (HOME_FOLDER_NAME, TYPED_NAME_FILE):
                with suppress(FileNotFoundError):
                    archive.add(home.folder.parent / file, f"{name}/{file}")
            # Whole notebooks are too large to poll for, so these have only cells that say what is filled in.
            for entry, counts in count_lessons(home, catalog).items():
                cells = [notebooks.new_code_cell("", exercise) for exercise in counts.filled_in]
                for cell in cells:
                    notebooks.set_checkpoint_answer(cell, cell.id, "")
                member = tarfile.TarInfo(f"{name}/{WORKSPACE_FOLDER_NAME}/{entry.path.name}")
                member.size = len(content := json.dumps({"cells": cells}).encode())
                archive.addfile(member, io.BytesIO(content))

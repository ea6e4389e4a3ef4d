"""A Jupyter Server extension that keeps each saved answer, and the version of a lesson before a save removes one."""

from datetime import datetime
from pathlib import Path
from typing import Any

from tornado import web

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.course.workspace import BACKUP_DIR, Workspace
lazy from aurora_lab.course.formats import cell_roles, editions, notebooks


def read_own_code(content: Any) -> dict[str, tuple[str, str]]:
    """Return the role and the exercise of each source that the learner has written in a lesson's JSON."""
    try:
        notebook = notebooks.from_cells(content)
    except ValueError:
        return {}
    if "lesson" not in notebooks.lesson_metadata(notebook):
        return {}
    placed = cell_roles.place_cells(notebook, editions.find_original(notebook))
    return {item.source: (item.role, item.exercise) for item in placed if _is_own(item)}


def _is_own(item: cell_roles.PlacedCell) -> bool:
    """An answer can also be made by only deleting or moving lines."""
    is_changed = all(item.source.split() != original.source.split() for original in item.originals)
    has_code = bool(cell_roles.code_lines(item.source))
    return item.has_own_code or (item.role == cell_roles.ANSWER and has_code and is_changed)


def keep_answers(model: dict[str, Any], path: str, contents_manager: Any, **_: object) -> None:
    """The pre-save hook. A save that would remove an answer fails if the previous version can't be kept."""
    root = Path(contents_manager.root_dir)
    file = root / path
    if file.suffix != ".ipynb" or path.startswith(f"{BACKUP_DIR}/") or not file.is_file():
        return
    before = read_own_code(parse_json_object(file.read_bytes()))
    after = read_own_code(model.get("content"))
    now = datetime.now().astimezone()
    if any(role == cell_roles.ANSWER for role, _ in {*before.values()} - {*after.values()}):
        try:
            backup = Workspace(root).back_up(file, now)
        except OSError as error:
            reason = f"This save removes an answer, and the folder {BACKUP_DIR} can't take a copy: {error}"
            raise web.HTTPError(500, "%s", reason) from error
        # saving.js tells the learner.
        contents_manager.emit({"action": "copy", "source_path": path, "path": f"{BACKUP_DIR}/{backup.name}"})
    # Not only when an answer is replaced: a file is also overwritten without a save, as from Jupyter's checkpoint.
    history = root / BACKUP_DIR / f"{file.stem}.answers.txt"
    text = history.read_bytes() if history.exists() else b""
    added = b"".join(
        f"# {exercise}, saved {now:%Y-%m-%d %H:%M}".encode() + entry
        for source, (_, exercise) in (before | after).items()
        if (entry := f"\n{source}\n\n".encode(errors="replace")) not in text
    )
    if added:
        history.parent.mkdir(exist_ok=True)
        write_atomically(history, text + added, mode=0o644)


def _load_jupyter_server_extension(server: Any) -> None:
    server.contents_manager.register_pre_save_hook(keep_answers)

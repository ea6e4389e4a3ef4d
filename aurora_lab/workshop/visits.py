"""Keeps a teacher's visit to a learner's JupyterLab from overwriting anybody's edit: each file has one writer.

The teacher works in a copy of the learner's notebook. The learner can read that copy, and delete it.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from jupyter_server.auth import Authorizer
from tornado.web import HTTPError

from aurora_lab.common.learner_folders import TEACHERS_COPY
from aurora_lab.course.formats import notebooks
from aurora_lab.course.workspace import unused_path

NOT_YOUR_FILE = "This is the learner's own file. To change something, use your copy of their notebook."
NOT_YOUR_COPY = "This is your teacher's copy. Copy what you need from it into your own notebook."


def is_visitor(user: Any) -> bool:
    return bool(user.username != os.environ["JUPYTERHUB_USER"])


def copy_for_teacher(path: Path, exercise: str) -> Path:
    """Write a copy that opens at `exercise`, beside the lesson's pictures and files. Raises NotebookError, OSError."""
    notebook = notebooks.read(path, is_open=True)
    notebook.metadata["aurora_lab"] = {**notebooks.lesson_metadata(notebook), "visit": exercise}
    copy = unused_path(path.parent, f"{path.stem}.teacher", ".ipynb")
    copy.write_text(notebooks.dumps(notebook), encoding="utf-8")
    return copy


class OneWriterAuthorizer(Authorizer):
    def is_authorized(self, handler: Any, user: Any, action: str, resource: str) -> bool:
        """Raise HTTPError instead of returning False, because JupyterLab shows its message."""
        request = handler.request
        if (action, resource) == ("write", "contents") and not request.path.endswith("/checkpoints"):
            is_copy = TEACHERS_COPY.search(request.path)
            if is_visitor(user) and not is_copy:
                raise HTTPError(403, NOT_YOUR_FILE)
            if is_copy and not is_visitor(user) and request.method == "PUT":
                raise HTTPError(403, NOT_YOUR_COPY)
        return True

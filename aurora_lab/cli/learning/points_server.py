"""An extension of Jupyter's server, which runs `aurora-lab points` for the button in page_plugins.js."""

from __future__ import annotations

import asyncio
import atexit
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import IO, Any, ClassVar

from jupyter_server.auth.decorator import authorized
from jupyter_server.base.handlers import APIHandler
from jupyter_server.utils import url_path_join
from tornado import web

LOOK_SECONDS = 0.1
ALIVE_SECONDS = 10.0
"""How often a blank is sent meanwhile: proxies hang up on an answer that stays silent for a minute."""


class PointsHandler(APIHandler):
    """Answers `{"path": …}` with `{"cards": HTML}` or `{"message": why not}`, to whoever may run code here."""

    auth_resource = "kernels"
    _alone: ClassVar[asyncio.Lock] = asyncio.Lock()
    """Each grading takes a region's memory, and a class may share the machine."""
    _command: subprocess.Popen[bytes] | None = None
    _is_left = False

    @web.authenticated
    @authorized("execute")  # type: ignore[untyped-decorator]
    async def post(self) -> None:
        notebook = self._notebook()
        answer = asyncio.ensure_future(self._answer(notebook))
        self.set_header("Content-Type", "application/json")
        while not (await asyncio.wait([answer], timeout=ALIVE_SECONDS))[0]:
            self.write(" ")
            self.flush()
        self.finish(json.dumps(answer.result()))

    def on_connection_close(self) -> None:
        """Nobody waits for the answer any more."""
        self._is_left = True
        if self._command is not None:
            self._command.terminate()

    def _notebook(self) -> Path:
        """Raises HTTPError unless the request names a file in the learner's folder."""
        body: Any = self.get_json_body()
        name = body.get("path") if isinstance(body, dict) else None
        if not isinstance(name, str):
            raise web.HTTPError(400, 'Name the notebook, as {"path": "00_start_here.ipynb"}.')
        root = Path(self.contents_manager.root_dir)
        path = Path(os.path.normpath(root / name))
        if not (path.is_relative_to(root) and os.path.isfile(path)):  # noqa: PTH113 - it never raises
            raise web.HTTPError(404, "There is no such notebook in your folder.")
        return path

    async def _answer(self, notebook: Path) -> dict[str, str]:
        async with self._alone:
            if self._is_left:
                return {}
            with tempfile.TemporaryFile() as cards, tempfile.TemporaryFile() as said:
                code = await self._run(notebook, cards, said)
                if code == 0 or (code == 1 and _text(cards)):  # the cards say what wasn't graded
                    return {"cards": _text(cards)}
                return {"message": _text(said).rpartition("aurora-lab: ")[2]}

    async def _run(self, notebook: Path, cards: IO[bytes], said: IO[bytes]) -> int:
        """The command's exit code. It's ended with JupyterLab, and then removes what it has made."""
        words = [
            sys.executable,
            "-X",
            "utf8",
            "-P",
            "-m",
            "aurora_lab.cli",
            "points",
            "--html",
            str(notebook),
        ]
        self._command = command = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=cards, stderr=said)
        atexit.register(command.terminate)
        while (code := command.poll()) is None:
            await asyncio.sleep(LOOK_SECONDS)
        atexit.unregister(command.terminate)
        return code


def _text(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode(errors="replace").strip()


def _load_jupyter_server_extension(server: Any) -> None:
    address = url_path_join(server.web_app.settings["base_url"], "aurora-lab", "points")
    server.web_app.add_handlers(".*$", [(address, PointsHandler)])


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]

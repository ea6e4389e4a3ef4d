"""A Jupyter Server extension that runs `aurora-lab points` for the button in page_plugins.js."""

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

POLL_SECONDS = 0.1
KEEPALIVE_SECONDS = 10.0
"""How often to send a space while grading. Proxies close a response that is silent for a minute."""


class PointsHandler(APIHandler):
    """Grades `{"path": …}`, and responds with `{"cards": HTML}` or `{"message": error}`.

    The client needs permission to execute code.
    """

    auth_resource = "kernels"
    _grading_lock: ClassVar[asyncio.Lock] = asyncio.Lock()
    """Grade one notebook at a time. Each grading run needs the memory for a whole region, and many students may share
    this machine.
    """
    _process: subprocess.Popen[bytes] | None = None
    _client_disconnected = False

    @web.authenticated
    @authorized("execute")  # type: ignore[untyped-decorator]
    async def post(self) -> None:
        notebook = self._requested_notebook()
        task = asyncio.ensure_future(self._grade(notebook))
        self.set_header("Content-Type", "application/json")
        while not (await asyncio.wait([task], timeout=KEEPALIVE_SECONDS))[0]:
            self.write(" ")
            self.flush()
        self.finish(json.dumps(task.result()))

    def on_connection_close(self) -> None:
        """Stop grading when the client disconnects."""
        self._client_disconnected = True
        if self._process is not None:
            self._process.terminate()

    def _requested_notebook(self) -> Path:
        """Return the notebook's path. Raise HTTPError unless it is a file in the workspace."""
        body: Any = self.get_json_body()
        name = body.get("path") if isinstance(body, dict) else None
        if not isinstance(name, str):
            raise web.HTTPError(400, 'Specify the notebook, such as {"path": "00_start_here.ipynb"}.')
        root = Path(self.contents_manager.root_dir)
        path = Path(os.path.normpath(root / name))
        if not (path.is_relative_to(root) and os.path.isfile(path)):  # noqa: PTH113 - unlike Path.is_file, this never raises
            raise web.HTTPError(404, "There is no such notebook in your folder.")
        return path

    async def _grade(self, notebook: Path) -> dict[str, str]:
        async with self._grading_lock:
            if self._client_disconnected:
                return {}
            with tempfile.TemporaryFile() as stdout, tempfile.TemporaryFile() as stderr:
                code = await self._run_points(notebook, stdout, stderr)
                # with exit code 1, any cards on stdout say which exercises weren't graded
                if code == 0 or (code == 1 and _read_text(stdout)):
                    return {"cards": _read_text(stdout)}
                return {"message": _read_text(stderr).rpartition("aurora-lab: ")[2]}

    async def _run_points(self, notebook: Path, stdout: IO[bytes], stderr: IO[bytes]) -> int:
        """Run `aurora-lab points` and return its exit code.

        If JupyterLab exits first, the subprocess gets SIGTERM, so that it can clean up.
        """
        args = [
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
        self._process = process = subprocess.Popen(
            args, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr
        )
        atexit.register(process.terminate)
        while (code := process.poll()) is None:
            await asyncio.sleep(POLL_SECONDS)
        atexit.unregister(process.terminate)
        return code


def _read_text(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode(errors="replace").strip()


def _load_jupyter_server_extension(server: Any) -> None:
    address = url_path_join(server.web_app.settings["base_url"], "aurora-lab", "points")
    server.web_app.add_handlers(".*$", [(address, PointsHandler)])

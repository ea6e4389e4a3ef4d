"""Runs JupyterLab for a learner: in the workspace, with the region's environment, and offline.

JupyterLab runs in this process, so it always exits with the command. Its settings and files are in the region's home.
The learner's and the machine's Jupyter setup is neither used nor changed.
"""

import errno
import json
import os
import secrets
import shutil
import signal
import socket
import sys
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.parse import quote, urlsplit

import psutil
lazy import zmq
lazy from jupyter_core import paths
lazy from jupyter_server.serverapp import ServerApp

from aurora_lab.common import signals
from aurora_lab.common.environment import ignore_system_folders
from aurora_lab.course.places import CourseError
from aurora_lab.emulator.controlplane.release import release_version
from aurora_lab.jupyter import page_plugins
from aurora_lab.jupyter.reverse_proxy import ReverseProxy
from aurora_lab.jupyter.terminal import terminal_command, write_startup_files
lazy from aurora_lab.common.loopback_http import LOOPBACK

KERNEL_CONFIG = Path(__file__).parents[1] / "course" / "kernel" / "ipython_kernel_config.json"
FIRST_PORT = 8888
MAX_PORT_ATTEMPTS = 1000
SETTINGS_FOLDER = "settings"
LAYOUTS_FOLDER = "layouts"
SERVER_EXTENSIONS = (
    "jupyterlab",
    "jupyter_server_terminals",
    "aurora_lab.jupyter.points_server",
    "aurora_lab.jupyter.console_server",
    "aurora_lab.jupyter.course_server",
    "aurora_lab.jupyter.answer_backups",
)
DISABLED_EXTENSIONS = {
    # Tools for developers and instructors, which a development environment includes.
    "server": (
        "nbgrader.server_extensions.formgrader",
        "nbgrader.server_extensions.validate_assignment",
        "nbgrader.server_extensions.assignment_list",
        "nbgrader.server_extensions.course_list",
        "jupyterlab_jupytext",
        "notebook",
        # It would start any installed language servers, and slows down the start.
        "jupyter_lsp",
    ),
    "browser": (
        "@jupyter/nbgrader",
        "jupyterlab-jupytext",
        "@jupyter-notebook/lab-extension",
        "@jupyterlab/hub-extension:connectionlost",  # connection_plugin.js replaces it
        # The extension manager queries a package registry, and lessons need no extensions.
        "@jupyterlab/extensionmanager-extension",
    ),
}
BROWSER_SETTINGS = {
    "@jupyterlab/apputils-extension:notification": {
        "fetchNews": "false",
        "checkForUpdates": False,
        "doNotDisturbMode": False,
    },
    "@jupyterlab/docmanager-extension:plugin": {
        "autosave": True,
        "autosaveInterval": 30,
        # Learners read Markdown files. The editor is still available under "Open With".
        "defaultViewers": {"markdown": "Markdown Preview"},
    },
    # Leave room for the lessons' long file names.
    "@jupyterlab/filebrowser-extension:browser": {"showLastModifiedColumn": False},
    "@jupyterlab/extensionmanager-extension:plugin": {"enabled": False, "disclaimed": False},
}
CUSTOM_CSS = """/* Short lines of prose are easier to read, however wide the window is. Tables may use all of it. */
.jp-Notebook .jp-MarkdownOutput > :is(p:not(:has(img)), ul, ol, blockquote) { max-width: 50em; }
.jp-Notebook .jp-MarkdownOutput > table { margin-left: 0; }
/* course_plugins.js sets this attribute. If it can't run, only a style sheet can say so. */
body:not([data-aurora-lab-plugins])
:is(.jp-Notebook .jp-Cell[data-windowed-list-index="0"], .jp-MarkdownViewer .jp-RenderedMarkdown)::before {
  content: "The lab's plugins didn't load, so there are no buttons for hints, Points or the console. "
    "Lessons still work: run every cell yourself, including predictions and checks. "
    "To get the buttons back, reload this page, and allow its scripts if you use a blocker.";
  display: block;
  margin-bottom: 8px;
  padding: 8px 12px;
  border-left: 4px solid var(--jp-warn-color1);
  background: var(--jp-layout-color2);
  color: var(--jp-ui-font-color1);
}
"""


@dataclass(frozen=True, slots=True)
class JupyterSession:
    """A JupyterLab instance: its settings folder in the home, and the workspace that it serves."""

    folder: Path
    workspace: Path
    proxy: ReverseProxy | None = None

    @property
    def log(self) -> Path:
        return self.folder / "jupyter.log"

    @property
    def redirect_page(self) -> Path:
        return self.folder / "open.html"

    @property
    def runtime_dir(self) -> Path:
        """The folder with the connection files of running servers and kernels."""
        return self.folder / "runtime"

    def environment(self) -> dict[str, str]:
        """Return the environment variables that keep Jupyter's files in `folder`."""
        return {
            "JUPYTER_CONFIG_DIR": str(self.folder / "config"),
            "JUPYTER_DATA_DIR": str(self.folder / "data"),
            "JUPYTER_RUNTIME_DIR": str(self.runtime_dir),
            "JUPYTERLAB_SETTINGS_DIR": str(self.folder / SETTINGS_FOLDER),
            "JUPYTERLAB_WORKSPACES_DIR": str(self.folder / LAYOUTS_FOLDER),
            "IPYTHONDIR": str(self.folder / "ipython"),
            # Use the kernel of aurora-lab's environment, not another of the same name.
            "JUPYTER_PREFER_ENV_PATH": "1",
        }

    def write_config(self) -> None:
        """Create the folders and write the settings. Raise OSError on failure."""
        config, custom = (self.folder / "config" / name for name in ("labconfig", "custom"))
        for folder in (self.folder, self.runtime_dir, config, custom):
            folder.mkdir(parents=True, exist_ok=True)
        self.folder.chmod(0o700)
        self._remove_stale_runtime_files()
        disabled = dict.fromkeys(DISABLED_EXTENSIONS["browser"], True)
        _write_json(config / "page_config.json", {"disabledExtensions": disabled})
        _write_json(config / "default_setting_overrides.json", BROWSER_SETTINGS)
        (custom / "custom.css").write_text(CUSTOM_CSS, encoding="utf-8")
        # Kernels read this file from their environment's `etc`, but the one that `uv run --with` creates has none.
        (profile := self.folder / "ipython" / "profile_default").mkdir(parents=True, exist_ok=True)
        shutil.copyfile(KERNEL_CONFIG, profile / KERNEL_CONFIG.name)
        write_startup_files(self.folder)
        page_plugins.install_extension(self.folder / "data")

    def _remove_stale_runtime_files(self) -> None:
        """Remove the runtime files of dead servers.

        Kernel files don't name their server, so they are removed only if no server is alive.
        """
        servers = {path: path.stem.split("-")[1] for path in self.runtime_dir.glob("jpserver-*")}
        dead = [path for path, pid in servers.items() if not (pid.isdigit() and psutil.pid_exists(int(pid)))]
        if len(dead) == len(servers):
            dead += self.runtime_dir.glob("kernel-*.json")
        for path in dead:
            path.unlink(missing_ok=True)

    def get_or_create_token(self) -> str:
        """Return this home's token. It is persistent, so an open browser tab still works after a restart."""
        path = self.folder / "token"
        try:
            if token := path.read_text().strip():
                return token
        except FileNotFoundError:
            pass
        token = secrets.token_hex(24)
        path.touch(mode=0o600)
        path.chmod(0o600)
        path.write_text(token)
        return token

    def find_running_server(self) -> str | None:
        """Return the URL of a JupyterLab that already serves this workspace, or None."""
        for path in sorted(self.runtime_dir.glob("jpserver-*.json")):
            try:
                server_info = json.loads(path.read_text())
                url = str(server_info["url"])
                root = str(server_info["root_dir"])
                if root == str(self.workspace) and self._fetch(url, "api/status"):
                    return url
            except OSError, ValueError, KeyError, TypeError:
                continue
        return None

    def runs_this_release(self, url: str) -> bool:
        """Return whether the JupyterLab at `url` was started from the code that is installed now."""
        return self._fetch(url, "aurora-lab/release") == {"release": release_version()}

    def call_api(self, url: str, route: str, body: object = None, timeout: float = 5) -> Any:
        """Return the response of the JupyterLab at `url`. With `body`, send a POST. Raise OSError or ValueError."""
        request = urllib.request.Request(
            f"{url.rstrip('/')}/{route}",
            None if body is None else json.dumps(body).encode(),
            {"Authorization": f"token {self.get_or_create_token()}", "Content-Type": "application/json"},
        )
        try:
            with LOOPBACK.open(request, timeout=timeout) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            error.close()
            raise

    def _fetch(self, url: str, route: str) -> object:
        """Return a local JupyterLab's answer, or None if it has none."""
        with suppress(OSError, ValueError):
            if urlsplit(url).hostname in {"127.0.0.1", "localhost"}:
                return self.call_api(url, route)
        return None

    def browser_url(self, url: str, notebook: str | None) -> str:
        """Return the URL that opens `notebook` in the JupyterLab that listens at `url`."""
        if self.proxy is not None:
            url = self.proxy.public_url(urlsplit(url).port or FIRST_PORT)
        return f"{url.rstrip('/')}{_notebook_url_path(notebook)}?token={self.get_or_create_token()}"


def import_lab_app() -> Any:
    """Import and return JupyterLab's application class. This takes a second or two."""
    from aurora_lab.course.formats import light_schema  # noqa: F401, PLC0415 - saves 2 s, half of the startup time

    ignore_system_folders(paths.SYSTEM_CONFIG_PATH, paths.SYSTEM_JUPYTER_PATH)
    # The lab doesn't use this extension manager. Importing it fails for a proxy such as `host:port` or SOCKS.
    no_manager: Any = SimpleNamespace(PyPIExtensionManager=None)
    sys.modules.setdefault("jupyterlab.extensions.pypi", no_manager)
    from jupyterlab.labapp import LabApp  # noqa: PLC0415 - only after these preparations

    return LabApp


def serve_jupyterlab(
    session: JupyterSession,
    notebook: str | None,
    port: int,
    on_ready: Callable[[str], None],
    *,
    ip: str = "127.0.0.1",
) -> None:
    """Run JupyterLab until it is stopped. Call `on_ready` with its URL once it listens on `ip`.

    Set the region's environment first, because kernels and terminals inherit it. Raise CourseError if JupyterLab
    doesn't start.
    """
    address = session.browser_url(f"http://127.0.0.1:{port}", notebook)
    run_server(
        import_lab_app(),
        standalone_server_arguments(session, notebook, port, ip),
        session.log,
        lambda: on_ready(address),
    )


def run_server(application: Any, arguments: list[str], log: Path, on_ready: Callable[[], None]) -> None:
    """Run a Jupyter application class until it is stopped. Raise CourseError if it doesn't start."""
    # Jupyter's own handler would catch SIGTERM while extensions are loading, and exit as if successful.
    ServerApp.init_signal = lambda _server: None  # type: ignore[method-assign, assignment]
    try:
        server = application.initialize_server(arguments)

        def on_interrupt(signum: int, _frame: object) -> None:
            signal.signal(signum, signal.SIG_DFL)  # A second Ctrl-C does not wait.
            server.stop(from_signal=True)

        def on_terminate(signum: int, _frame: object) -> None:
            if signals.record_signal(signum):
                server.stop(from_signal=True)

        signal.signal(signal.SIGINT, on_interrupt)
        for signum in signals.TERMINATION_SIGNALS:
            if signal.getsignal(signum) is not signal.SIG_IGN:  # `nohup` ignores SIGHUP
                signal.signal(signum, on_terminate)
        # The server listens as soon as its loop runs, and this callback comes right after.
        server.io_loop.add_callback(on_ready)
        server.start()
    except SystemExit as exit_:
        if exit_.code:
            raise CourseError(f"JupyterLab could not start. Its log says why: {log}") from exit_


def standalone_server_arguments(
    session: JupyterSession, notebook: str | None, port: int, ip: str = "127.0.0.1"
) -> list[str]:
    """Return JupyterLab's command-line settings, which override every configuration file."""
    settings = {
        "ServerApp.ip": ip,
        "ServerApp.port": port,
        "ServerApp.port_retries": 0,
        "ServerApp.open_browser": False,
        "IdentityProvider.token": session.get_or_create_token(),
        **(session.proxy.jupyter_settings(port) if session.proxy is not None else {}),
    }
    return [
        *(f"--{name}={value}" for name, value in settings.items()),
        *common_server_arguments(session, notebook),
    ]


def common_server_arguments(
    session: JupyterSession, notebook: str | None, *extra_extensions: str
) -> list[str]:
    """Return the command-line settings that don't depend on the address or on authentication."""
    extensions = dict.fromkeys((*SERVER_EXTENSIONS, *extra_extensions), True)
    extensions |= dict.fromkeys(DISABLED_EXTENSIONS["server"], False)
    settings: dict[str, object] = {
        "ServerApp.root_dir": session.workspace,
        "ServerApp.default_url": _notebook_url_path(notebook),
        "LabApp.default_url": _notebook_url_path(notebook),
        # JupyterLab reads their variables when it is imported, which on a hub happens once for the whole class.
        "LabApp.user_settings_dir": session.folder / SETTINGS_FOLDER,
        "LabApp.workspaces_dir": session.folder / LAYOUTS_FOLDER,
        # The plugin manager would store its choices in the Python environment, for everyone who uses that.
        "LabApp.lock_all_plugins": True,
        "ServerApp.answer_yes": True,
        "ServerApp.allow_root": os.geteuid() == 0,
        "ServerApp.terminals_enabled": True,
        "ServerApp.terminado_settings": {"shell_command": terminal_command(session.folder, os.environ)},
        "ServerApp.jpserver_extensions": extensions,
        "Application.logging_config": _logging_config(session.log),
        "ServerApp.kernel_spec_manager_class": "aurora_lab.course.kernel.launcher.LabKernelSpecManager",
        "MultiKernelManager.default_kernel_name": "python3",
        # Without this, each kernel warns on the learner's terminal that local users could eavesdrop.
        "KernelManager.transport_encryption": "auto" if _can_encrypt() else "disabled",
        # Save the live map as an image, because its widget doesn't outlive the kernel.
        "FileContentsManager.pre_save_hook": "aurora_lab.course.views.stored_map.before_save",
        # Stay offline: no news, no update checks and no extension list.
        "LabApp.news_url": None,
        "LabApp.check_for_updates_class": "jupyterlab.handlers.announcements.NeverCheckForUpdate",
        "LabApp.extension_manager": "readonly",
        "LabApp.custom_css": True,
    }
    return [f"--{name}={value}" for name, value in settings.items()]


@contextmanager
def reserve_port(requested_port: int | None) -> Iterator[int]:
    """Yield `requested_port`, or the first free port from 8888. Raise CourseError if none is available.

    JupyterLab picks its port some time before it listens, so two instances could pick the same one. To prevent that,
    hold the UDP port of the same number as a lock.
    """
    in_use = True
    for port in (
        range(FIRST_PORT, FIRST_PORT + MAX_PORT_ATTEMPTS) if requested_port is None else (requested_port,)
    ):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as lock_socket:
            try:
                if requested_port is None:
                    lock_socket.bind(("127.0.0.1", port))
                with socket.socket() as probe:
                    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    probe.bind(("127.0.0.1", port))
            except OSError as error:
                in_use = error.errno == errno.EADDRINUSE
                continue
            yield port
            return
    if requested_port is None:
        raise CourseError(
            f"No port from {FIRST_PORT} to {port} is free for JupyterLab. Specify one with --port."
        )
    reason = "is taken" if in_use else "needs privileges that you don't have"
    raise CourseError(f"Port {requested_port} {reason}. Choose another with --port, or leave --port out.")


def _notebook_url_path(notebook: str | None) -> str:
    return f"/lab/tree/{quote(notebook)}" if notebook else "/lab"


def _logging_config(path: Path) -> dict[str, object]:
    """Return a configuration that logs to a file. On the terminal, Jupyter's log would bury the URL."""
    handler = {
        "class": "logging.FileHandler",
        "filename": str(path),
        "mode": "w",
        "level": "INFO",
        "encoding": "utf-8",
        "formatter": "console",
    }
    apps = ("ServerApp", "LabApp", "TerminalsExtensionApp")
    return {"handlers": {"file": handler}, "loggers": {app: {"handlers": ["file"]} for app in apps}}


def _can_encrypt() -> bool:
    return bool(zmq.has("curve"))


def _write_json(path: Path, document: object) -> None:
    path.write_text(json.dumps(document, indent=1), encoding="utf-8")

"""Runs JupyterLab for a learner: in the workspace, with the region's environment, and without calls to the internet.

It runs in this process, so that it always ends with the command. Its settings and files are in the region's home; the
learner's own Jupyter isn't used or changed.
"""

from __future__ import annotations

import errno
import json
import os
import re
import secrets
import shlex
import shutil
import signal
import socket
import sys
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

import psutil

from aurora_lab.cli import failure
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.learning import page_plugins
from aurora_lab.emulator.client.environment import program_folders

FIRST_PORT = 8888
TRIES = 1000
EXTENSIONS = ("jupyterlab", "jupyter_server_terminals", "aurora_lab.cli.learning.points_server")
NOT_FOR_LEARNERS = {
    # Tools of developers and instructors, which come along in a development environment.
    "server": (
        "nbgrader.server_extensions.formgrader",
        "nbgrader.server_extensions.validate_assignment",
        "nbgrader.server_extensions.assignment_list",
        "nbgrader.server_extensions.course_list",
        "jupyterlab_jupytext",
        "notebook",
    ),
    "browser": (
        "@jupyter/nbgrader",
        "jupyterlab-jupytext",
        "@jupyter-notebook/lab-extension",
        # It lists packages of a registry, and a lesson needs none.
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
        # A learner reads them; "Open With" has the editor.
        "defaultViewers": {"markdown": "Markdown Preview"},
    },
    # The names of lessons need the room.
    "@jupyterlab/filebrowser-extension:browser": {"showLastModifiedColumn": False},
    "@jupyterlab/extensionmanager-extension:plugin": {"enabled": False, "disclaimed": False},
}
STYLE = """/* Short lines of prose are easier to read, however wide the window is. Tables may use all of it. */
.jp-Notebook .jp-MarkdownOutput > :is(p:not(:has(img)), ul, ol, blockquote) { max-width: 50em; }
.jp-Notebook .jp-MarkdownOutput > table { margin-left: 0; }
"""


@dataclass(frozen=True, slots=True)
class Session:
    """One JupyterLab: its folder of settings and files (in the home), and the workspace that it shows."""

    folder: Path
    workspace: Path
    proxy: Proxy | None = None

    @property
    def log(self) -> Path:
        return self.folder / "jupyter.log"

    @property
    def runtime(self) -> Path:
        """Where running servers and kernels leave their connection files."""
        return self.folder / "runtime"

    def environment(self) -> dict[str, str]:
        """The variables that keep Jupyter's files in `folder`."""
        return {
            "JUPYTER_CONFIG_DIR": str(self.folder / "config"),
            "JUPYTER_DATA_DIR": str(self.folder / "data"),
            "JUPYTER_RUNTIME_DIR": str(self.runtime),
            "JUPYTERLAB_SETTINGS_DIR": str(self.folder / "settings"),
            "JUPYTERLAB_WORKSPACES_DIR": str(self.folder / "layouts"),
            "IPYTHONDIR": str(self.folder / "ipython"),
            # Use the kernel of aurora-lab's environment, not another of the same name.
            "JUPYTER_PREFER_ENV_PATH": "1",
        }

    def prepare(self) -> None:
        """Create the folders and the settings. Raises OSError."""
        config, custom = (self.folder / "config" / name for name in ("labconfig", "custom"))
        for folder in (self.folder, self.runtime, config, custom):
            folder.mkdir(parents=True, exist_ok=True)
        self.folder.chmod(0o700)
        self._forget_killed()
        disabled = dict.fromkeys(NOT_FOR_LEARNERS["browser"], True)
        _write(config / "page_config.json", {"disabledExtensions": disabled})
        _write(config / "default_setting_overrides.json", BROWSER_SETTINGS)
        (custom / "custom.css").write_text(STYLE, encoding="utf-8")
        write_files(self.folder)
        page_plugins.install(self.folder / "data")

    def _forget_killed(self) -> None:
        """Remove the files of servers that were killed; those of their kernels say not whose they are, and go last."""
        servers = {path: path.stem.split("-")[1] for path in self.runtime.glob("jpserver-*")}
        dead = [path for path, pid in servers.items() if not (pid.isdigit() and psutil.pid_exists(int(pid)))]
        if len(dead) == len(servers):
            dead += self.runtime.glob("kernel-*.json")
        for path in dead:
            path.unlink(missing_ok=True)

    def token(self) -> str:
        """This home's token. It stays the same, so that an open browser tab still works after a restart."""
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

    def running(self) -> str | None:
        """The address of a JupyterLab that already shows this workspace, or None."""
        for path in sorted(self.runtime.glob("jpserver-*.json")):
            try:
                found = json.loads(path.read_text())
                url, root = str(found["url"]), str(found["root_dir"])
                if root == str(self.workspace) and _answers(url, self.token()):
                    return url
            except (OSError, ValueError, KeyError, TypeError):
                continue
        return None

    def address(self, url: str, notebook: str | None) -> str:
        """The address that opens `notebook` in the JupyterLab that listens at `url`."""
        if self.proxy is not None:
            url = self.proxy.address(urlsplit(url).port or FIRST_PORT)
        return f"{url.rstrip('/')}{_page(notebook)}?token={self.token()}"


def load() -> Any:
    """JupyterLab's application class; the import takes a second or two."""
    from aurora_lab.course import light_schema  # noqa: F401, PLC0415 - 2 s, half of the start

    # isort: split
    from jupyterlab.labapp import LabApp  # noqa: PLC0415

    return LabApp


def serve(
    session: Session,
    notebook: str | None,
    port: int,
    browser: bool,
    ready: Callable[[str], None],
    *,
    ip: str = "127.0.0.1",
) -> None:
    """Run JupyterLab until it is told to end; call `ready` with its address once it listens on `ip`.

    The process's own environment must be the lab's already: kernels and terminals inherit it.
    Raises CommandError if JupyterLab does not start.
    """
    address = session.address(f"http://127.0.0.1:{port}", notebook)
    run(load(), arguments(session, notebook, port, browser, ip), session.log, lambda: ready(address))


def run(application: Any, arguments: list[str], log: Path, ready: Callable[[], None]) -> None:
    """Run a server of this application class until it is told to end; see `serve`. Raises CommandError."""
    from jupyter_server.serverapp import ServerApp  # noqa: PLC0415 - JupyterLab's

    # It would take SIGTERM over while it still loads extensions, and end as if all were well.
    ServerApp.init_signal = lambda _server: None  # type: ignore[method-assign, assignment]
    try:
        server = application.initialize_server(arguments)

        def interrupt(number: int, _frame: object) -> None:
            signal.signal(number, signal.SIG_DFL)  # A second Ctrl-C does not wait.
            server.stop(from_signal=True)

        def end(number: int, _frame: object) -> None:
            if failure.take(number):
                server.stop(from_signal=True)

        signal.signal(signal.SIGINT, interrupt)
        for number in failure.SIGNALS:
            if signal.getsignal(number) is not signal.SIG_IGN:  # as `nohup` has it
                signal.signal(number, end)
        # The server listens once its loop runs, and this comes right after that.
        server.io_loop.add_callback(ready)
        server.start()
    except SystemExit as exit_:
        if exit_.code:
            raise CommandError(f"JupyterLab could not start. Its log says why: {log}") from exit_


def arguments(
    session: Session, notebook: str | None, port: int, browser: bool, ip: str = "127.0.0.1"
) -> list[str]:
    """Settings for the command line, which override every configuration file."""
    own = {
        "ServerApp.ip": ip,
        "ServerApp.port": port,
        "ServerApp.port_retries": 0,
        "ServerApp.open_browser": browser,
        "ServerApp.use_redirect_file": not _confined_browser(),
        "IdentityProvider.token": session.token(),
        **(session.proxy.settings(port) if session.proxy is not None else {}),
    }
    return [*(f"--{name}={value}" for name, value in own.items()), *shared_arguments(session, notebook)]


def shared_arguments(session: Session, notebook: str | None, *more_extensions: str) -> list[str]:
    """The settings that depend neither on the address nor on the login."""
    extensions = dict.fromkeys((*EXTENSIONS, *more_extensions), True)
    extensions |= dict.fromkeys(NOT_FOR_LEARNERS["server"], False)
    settings: dict[str, object] = {
        "ServerApp.root_dir": session.workspace,
        "ServerApp.default_url": _page(notebook),
        "ServerApp.answer_yes": True,
        "ServerApp.allow_root": hasattr(os, "geteuid") and os.geteuid() == 0,
        "ServerApp.terminals_enabled": True,
        "ServerApp.terminado_settings": {"shell_command": command(session.folder, os.environ)},
        "ServerApp.jpserver_extensions": extensions,
        "Application.logging_config": _log_to(session.log),
        "MultiKernelManager.default_kernel_name": "python3",
        # Otherwise each kernel warns, on the learner's terminal, that others on this machine could listen.
        "KernelManager.transport_encryption": "auto" if _can_encrypt() else "disabled",
        # It would start language servers that it finds on the machine and write files for them.
        "LanguageServerManager.autodetect": False,
        # A stored notebook shows the map as a picture: its widget is gone with the kernel.
        "FileContentsManager.pre_save_hook": "aurora_lab.course.views.stored_map.before_save",
        # Nothing is fetched from outside: no news, no look for updates, no list of extensions.
        "LabApp.news_url": None,
        "LabApp.check_for_updates_class": "jupyterlab.handlers.announcements.NeverCheckForUpdate",
        "LabApp.extension_manager": "readonly",
        "LabApp.custom_css": True,
    }
    return [f"--{name}={value}" for name, value in settings.items()]


@contextmanager
def free_port(wanted: int | None) -> Iterator[int]:
    """A port for JupyterLab: `wanted`, or the first free one from 8888 on. Raises CommandError.

    JupyterLab looks for a free port some time before it listens, so two that start at once could choose the same one.
    Meanwhile, this claims the port by its UDP twin, which nobody else uses.
    """
    taken = True
    for port in range(FIRST_PORT, FIRST_PORT + TRIES) if wanted is None else (wanted,):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as claim:
            try:
                if wanted is None:
                    claim.bind(("127.0.0.1", port))
                with socket.socket() as probe:
                    if os.name != "nt":
                        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    probe.bind(("127.0.0.1", port))
            except OSError as error:
                taken = error.errno == errno.EADDRINUSE
                continue
            yield port
            return
    if wanted is None:
        raise CommandError(
            f"No port from {FIRST_PORT} to {port} is free for JupyterLab. Name one with --port."
        )
    why = "is taken" if taken else "may not be used by you"
    raise CommandError(f"Port {wanted} {why}. Choose another with --port, or leave --port out.")


def wants_browser(environ: Mapping[str, str]) -> bool:
    """Whether a graphical browser can be opened. A text browser would take over the learner's terminal."""
    if sys.platform in {"darwin", "win32"} or environ.get("BROWSER"):
        return True
    if environ.get("DISPLAY") or environ.get("WAYLAND_DISPLAY"):
        return True
    return _windows_subsystem()


def _page(notebook: str | None) -> str:
    return f"/lab/tree/{quote(notebook)}" if notebook else "/lab"


def _log_to(path: Path) -> dict[str, object]:
    """A logging configuration with a file for Jupyter's messages, which would hide the address on the terminal."""
    file = {
        "class": "logging.FileHandler",
        "filename": str(path),
        "mode": "w",
        "level": "INFO",
        "encoding": "utf-8",
        "formatter": "console",
    }
    apps = ("ServerApp", "LabApp", "TerminalsExtensionApp")
    return {"handlers": {"file": file}, "loggers": {app: {"handlers": ["file"]} for app in apps}}


def _answers(url: str, token: str) -> bool:
    if urlsplit(url).hostname not in {"127.0.0.1", "localhost"}:
        return False
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    request = urllib.request.Request(
        f"{url.rstrip('/')}/api/status", headers={"Authorization": f"token {token}"}
    )
    try:
        with opener.open(request, timeout=2) as answer:
            return bool(answer.status == 200)
    except (OSError, urllib.error.URLError, ValueError):
        return False


def _can_encrypt() -> bool:
    import zmq  # noqa: PLC0415 - JupyterLab's

    return bool(zmq.has("curve"))


def _windows_subsystem(formats: Path = Path("/proc/sys/fs/binfmt_misc")) -> bool:
    """Whether Windows programs can be started from here. With systemd, WSL names their format `WSLInterop-late`."""
    return any(formats.glob("WSLInterop*"))


def _confined_browser() -> bool:
    """Whether the browser can't read hidden files in the home folder.

    Jupyter passes the token in such a file, so that other users don't see it in the list of processes. Browsers from a
    snap, and Windows browsers on its Linux subsystem, can't read it.
    """
    return Path("/snap/bin").is_dir() or _windows_subsystem()


def _write(path: Path, document: object) -> None:
    path.write_text(json.dumps(document, indent=1), encoding="utf-8")


# Starts the learner's own shell in a JupyterLab terminal, with the region's environment set last.
#
# A shell's startup files may change the PATH, so the environment that the terminal inherits is set again after them.
# It comes from the running region, whose ports may have changed since JupyterLab started.

GRADED = (
    "Only your notebook is graded. Put what solves an exercise here into its cell, too, below a line %%bash."
)
_HEAD = "# Written by aurora-lab at each start; changes are lost.\n"
_SAY = f"echo '{GRADED}'"
"""In any shell."""
_BASHRC = """\
if [ -f ~/.bashrc ]; then . ~/.bashrc; fi
"""
_ZSHENV = """\
if [ -f "$AURORA_LAB_ZDOTDIR/.zshenv" ]; then . "$AURORA_LAB_ZDOTDIR/.zshenv"; fi
"""
_ZSHRC = """\
ZDOTDIR="$AURORA_LAB_ZDOTDIR"
unset AURORA_LAB_ZDOTDIR
if [ -f "$ZDOTDIR/.zshrc" ]; then . "$ZDOTDIR/.zshrc"; fi
"""


def write_files(folder: Path) -> None:
    """Write the startup files that `command` names. Raises OSError."""
    folders = os.pathsep.join(program_folders(None))
    enter = f'export PATH={shlex.quote(folders)}:"$PATH"\neval "$({_env("bash")})"\n{_SAY}\n'
    shells = _folder(folder)
    shells.mkdir(parents=True, exist_ok=True)
    for name, text in (("bashrc", _BASHRC + enter), (".zshenv", _ZSHENV), (".zshrc", _ZSHRC + enter)):
        (shells / name).write_text(_HEAD + text, encoding="utf-8")


def command(folder: Path, environ: Mapping[str, str]) -> list[str]:
    """The command of a terminal for the learner's shell (`$SHELL`); `folder` is that of `write_files`."""
    shells = _folder(folder)
    if os.name == "nt":
        line = f"{_env('powershell')} | Out-String | Invoke-Expression; {_SAY}"
        return ["powershell.exe", "-NoLogo", "-NoExit", "-Command", f"& {line}"]
    shell = environ.get("SHELL") or shutil.which("bash") or "/bin/sh"
    kind = Path(shell).name
    if kind == "bash":
        return [shell, "--rcfile", str(shells / "bashrc"), "-i"]
    if kind == "zsh":
        own = environ.get("ZDOTDIR") or environ.get("HOME") or "/"
        return ["env", f"ZDOTDIR={shells}", f"AURORA_LAB_ZDOTDIR={own}", shell, "-i"]
    if kind == "fish":
        return [shell, "-i", "-C", f"{_env('fish')} | source; {_SAY}"]
    return [shell]


def _env(shell: str) -> str:
    """The command that prints the region's environment. `-P` ignores Python files in the current folder."""
    words = [sys.executable, "-P", "-m", "aurora_lab.cli", "env", "--shell", shell]
    return " ".join(f"'{word}'" if shell == "powershell" else shlex.quote(word) for word in words)


def _folder(folder: Path) -> Path:
    return folder / "shells"


# A proxy between the learner's browser and JupyterLab: GitHub Codespaces, or one that a setting names.
#
# To protect against other websites, JupyterLab refuses browsers that use an unknown host name. This allows the
# proxy's name. The token is still needed.

VARIABLE = "AURORA_LAB_ADDRESS"
"""The address that a browser uses, `https://lab.example.org`; `{port}` in it stands for JupyterLab's port."""
CODESPACE = "https://{name}-{{port}}.{domain}"


@dataclass(frozen=True, slots=True)
class Proxy:
    """The address at which a browser reaches JupyterLab behind a proxy."""

    pattern: str
    """The address, with `{port}` where the port belongs."""

    def address(self, port: int) -> str:
        return self.pattern.replace("{port}", str(port))

    def settings(self, port: int) -> dict[str, object]:
        """JupyterLab's settings to accept browsers that use this address."""
        address = self.address(port)
        # For pages of its own origin, Codespaces replaces the first with the second.
        origins = "|".join(re.escape(origin) for origin in (address, f"http://localhost:{port}"))
        return {
            "ServerApp.local_hostnames": ["localhost", urlsplit(address).hostname],
            "ServerApp.allow_origin_pat": origins,
        }


def find_proxy(environ: Mapping[str, str]) -> Proxy | None:
    """The proxy that the environment names, or None. Raises CommandError."""
    if given := environ.get(VARIABLE):
        return Proxy(_checked(given))
    name, domain = environ.get("CODESPACE_NAME"), environ.get("GITHUB_CODESPACES_PORT_FORWARDING_DOMAIN")
    if environ.get("CODESPACES") == "true" and name and domain:
        return Proxy(CODESPACE.format(name=name, domain=domain))
    return None


def _checked(given: str) -> str:
    """The address in the form of a browser's origin. Raises CommandError."""
    try:
        parts = urlsplit(given.strip().replace("{port}", "1"))
        right = parts.scheme in {"http", "https"} and parts.hostname and parts.port != 0
    except ValueError:
        right = False
    if not right or parts.path.strip("/") or parts.query or parts.fragment or parts.username:
        raise CommandError(
            f"{VARIABLE} is {given!r}. It must be the beginning of the address that your browser uses, "
            "with no path: https://lab.example.org or https://lab-{port}.example.org."
        )
    return given.strip().rstrip("/").lower()

"""The home folder and environment of someone who uses AWS, PostgreSQL, MySQL and Jupyter at work.

All their settings point to one loopback listener, which stands in for their account, databases and proxy.
"""

import hashlib
import json
import os
import shutil
import socketserver
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import platformdirs

from aurora_lab.common.home import Home
from aurora_lab.emulator.client import client
from support.commands import run_command
from support.live.region import make_short_temp_folder

SSO_START_URL = "https://sso.example.invalid/start"
SHADOWING_MODULES = ("random", "queue", "json", "secrets", "select", "psycopg", "pytest", "click", "yaml")
LATIN_1_LOCALE = "de_DE.ISO-8859-1"
TIMEOUT_SECONDS = 800


@dataclass(frozen=True)
class CustomizedHome:
    folder: Path
    environment: dict[str, str]
    requests: list[bytes]
    """The first bytes of each connection to the user's own account or databases."""

    @property
    def notebooks(self) -> Path:
        return self.folder / "notebooks"

    @property
    def region(self) -> Home:
        return Home(Path(self.environment["AURORA_LAB_HOME"]))

    @property
    def shadowed_imports(self) -> list[str]:
        return sorted(path.stem for path in self.folder.glob("*.imported"))

    def run(self, program: str, *arguments: str | Path) -> subprocess.CompletedProcess[str]:
        """Run a program of the lab's Python environment in the notebooks folder."""
        command = [Path(sys.executable).with_name(program), *arguments]
        options = {"cwd": self.notebooks, "env": self.environment, "stdin": subprocess.DEVNULL}
        return run_command(command, timeout=TIMEOUT_SECONDS, encoding="iso-8859-1", **options)


@contextmanager
def make_customized_home() -> Iterator[CustomizedHome]:
    folder = make_short_temp_folder()
    requests: list[bytes] = []

    class RecordingHandler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            requests.append(b"")
            with suppress(OSError):
                self.request.settimeout(1)
                requests[-1] = self.request.recv(200)
                self.request.sendall(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")

    with socketserver.TCPServer(("127.0.0.1", 0), RecordingHandler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        port = server.server_address[1]
        for name, text in _home_files(folder, port).items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text, encoding="utf-8")
        home = CustomizedHome(folder, _home_environment(folder, port), requests)
        try:
            yield home
        finally:
            server.shutdown()
            client.stop_region(home.region)
            shutil.rmtree(folder)


def _home_files(folder: Path, port: int) -> dict[str, str]:
    token = {"accessToken": "made-up", "expiresAt": "2999-01-01T00:00:00Z"}
    startup = ".ipython/profile_default/startup"
    return {
        ".aws/config": (
            f"[default]\noutput = table\nendpoint_url = http://127.0.0.1:{port}\n"
            f"[profile work]\nregion = eu-west-1\nendpoint_url = http://127.0.0.1:{port}\n"
            f"sso_start_url = {SSO_START_URL}\nsso_region = eu-west-1\n"
            "sso_account_id = 111122223333\nsso_role_name = Admin\n"
        ),
        f".aws/sso/cache/{hashlib.sha1(SSO_START_URL.encode()).hexdigest()}.json": json.dumps(token),
        ".psqlrc": "\\timing on\n\\x on\n\\set AUTOCOMMIT off\n",
        ".pgpass": "*:*:*:*:readable-by-others\n",
        ".pg_service.conf": f"[production]\nhost=127.0.0.1\nport={port}\n",
        ".postgresql/postgresql.crt": "A certificate without its key.\n",
        ".my.cnf": f"[client]\nhost=127.0.0.1\nport={port}\nuser=app\npassword=theirs\n[mysql]\nsafe-updates\nxml\n",
        ".bash_env": f"export AWS_PROFILE=work PGPORT={port}\necho Welcome\n",
        f"{startup}/00-aws.py": "import boto3\n\nrds = boto3.client('rds')\n",
        f"{startup}/10-broken.py": "import a_package_of_another_environment\n",
        ".ipython/profile_default/ipython_config.py": "c.InteractiveShellApp.extensions = ['autoreload']\n",
        ".pythonrc": "import boto3\n\nboto3.client('s3')\n",
        **{
            f"notebooks/{name}.py": f"open({str(folder / name)!r} + '.imported', 'w').close()\nraise ImportError\n"
            for name in SHADOWING_MODULES
        },
    }


def _home_environment(folder: Path, port: int) -> dict[str, str]:
    inherited = {
        name: value
        for name, value in os.environ.items()
        if name.startswith("AURORA_LAB_") or name == "TMPDIR"
    }
    listener_url = f"http://127.0.0.1:{port}"
    return {
        **inherited,
        **_latin_1_environment(folder),
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
        "HOME": str(folder),
        "XDG_CACHE_HOME": str(platformdirs.user_cache_path()),  # has PostgreSQL and MySQL already
        "AURORA_LAB_HOME": str(folder / "region"),
        "AURORA_LAB_WORKSPACE": str(folder / "notebooks"),
        "AWS_PROFILE": "work",
        "AWS_DEFAULT_OUTPUT": "table",
        "AWS_MAX_ATTEMPTS": "1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_ENDPOINT_URL_RDS": listener_url,
        "AWS_ENDPOINT_URL_SSO": listener_url,
        "HTTPS_PROXY": listener_url,
        "PGSERVICE": "production",
        "PGHOST": "127.0.0.1",
        "PGPORT": str(port),
        "PGUSER": "app",
        "PGPASSWORD": "theirs",
        "PGOPTIONS": "-c search_path=app -c default_transaction_read_only=on",
        "PGTZ": "Asia/Kolkata",
        "PGDATESTYLE": "German",
        "PGCLIENTENCODING": "LATIN1",
        "PGTARGETSESSIONATTRS": "standby",
        "PSQL_PAGER": "false",
        "MYSQL_TCP_PORT": str(port),
        "BASH_ENV": str(folder / ".bash_env"),
        "PYTHONSTARTUP": str(folder / ".pythonrc"),
    }


def _latin_1_environment(folder: Path) -> dict[str, str]:
    """Compile a Latin-1 locale. If the system can't, Python's streams still get that encoding."""
    if shutil.which("localedef"):
        (folder / "locales").mkdir()
        run_command(["localedef", "-i", "de_DE", "-f", "ISO-8859-1", folder / "locales" / LATIN_1_LOCALE])
    return {"LOCPATH": str(folder / "locales"), "LC_ALL": LATIN_1_LOCALE, "PYTHONIOENCODING": "iso-8859-1"}

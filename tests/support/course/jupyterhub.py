"""Runs a class's JupyterHub, and signs in learners who call the hub and their own JupyterLab."""

import json
import pwd
import re
import signal
import ssl
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from http.cookiejar import CookieJar
from pathlib import Path
from typing import Any

import websocket

from aurora_lab.common.home import Home
from aurora_lab.workshop.accounts import ACCOUNT_PREFIX
from support import ROOT
from support.commands import run_command
from support.course.jupyterlab import TIMEOUT_SECONDS, learner_environment, run_in_terminal
from support.live.ports import reserve_port
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

WORKSHOP = ROOT / "docker" / "workshop"
ANY_CERTIFICATE = ssl.create_default_context()
"""Like a learner who has clicked through the browser's warning."""
ANY_CERTIFICATE.check_hostname = False
ANY_CERTIFICATE.verify_mode = ssl.CERT_NONE
WAIT_FOR_INSTANCE = """
import boto3
boto3.client("rds").get_waiter("db_instance_available").wait(WaiterConfig={"Delay": 1, "MaxAttempts": 200})
"""
CREATE_CLUSTER = f"""
import boto3
rds = boto3.client("rds")
rds.create_db_cluster(DBClusterIdentifier="shop", Engine="aurora-postgresql", MasterUsername="me",
                      MasterUserPassword="correct-horse-9")
rds.create_db_instance(DBInstanceIdentifier="shop-1", DBClusterIdentifier="shop", Engine="aurora-postgresql",
                       DBInstanceClass="db.r6g.large")
{WAIT_FOR_INSTANCE}"""


@dataclass(frozen=True)
class HubUser:
    """A signed-in learner. `run_in_kernel` and `run_in_terminal` accept it in place of a `JupyterLab`."""

    hub_url: str
    name: str
    token: str
    browser: urllib.request.OpenerDirector
    """Holds the session's cookies."""

    def call_api(
        self,
        path: str,
        body: dict[str, Any] | None = None,
        token: str | None = None,
        method: str | None = None,
    ) -> Any:
        return self._request(f"user/{self._quoted_name}/{path}", body, token, method)

    def open_websocket(self, path: str) -> websocket.WebSocket:
        url = f"ws{self.hub_url.removeprefix('http')}/user/{self._quoted_name}/{path}"
        header = {"Authorization": f"token {self.token}"}
        return websocket.create_connection(
            url, timeout=TIMEOUT_SECONDS, header=header, sslopt={"context": ANY_CERTIFICATE}
        )

    def start_server(self) -> None:
        """Have the hub start the learner's server unless it is running, and wait until it is ready."""
        if not self._is_server_ready():
            self._request(f"hub/api/users/{self._quoted_name}/server", {})
        eventually(self._is_server_ready, f"the server of {self.name} starts", TIMEOUT_SECONDS)

    def call_hub_api(self, path: str, body: dict[str, Any] | None = None) -> Any:
        """Call the hub's REST API under this learner's path."""
        return self._request(f"hub/api/users/{self._quoted_name}/{path}", body)

    def fetch_page(self, path: str) -> str:
        with self.browser.open(f"{self.hub_url}/{path}", timeout=TIMEOUT_SECONDS) as response:
            return str(response.read().decode())

    def _is_server_ready(self) -> bool:
        servers = self._request(f"hub/api/users/{self._quoted_name}")["servers"]
        return bool(servers.get("", {}).get("ready"))

    @property
    def _quoted_name(self) -> str:
        return urllib.parse.quote(self.name)

    def _request(
        self,
        path: str,
        body: dict[str, Any] | None = None,
        token: str | None = None,
        method: str | None = None,
    ) -> Any:
        request = urllib.request.Request(
            f"{self.hub_url}/{path}",
            data=None if body is None else json.dumps(body).encode(),
            headers={"Authorization": f"token {token or self.token}"},
            method=method,
        )
        with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS, context=ANY_CERTIFICATE) as response:
            text = response.read().decode()
        return (
            json.loads(text) if text and response.headers.get_content_type() == "application/json" else text
        )


def run_sql(learner: HubUser, statement: str) -> str:
    """Run a statement on the cluster of CREATE_CLUSTER in a terminal, and return what that shows."""
    command = f"PGPASSWORD=correct-horse-9 aurora-lab psql shop -- -Atc '{statement}'; echo do''ne"
    return run_in_terminal(learner, command, "done")


def sign_in(hub_url: str, name: str, password: str, browser=None) -> HubUser:
    """Submit the hub's login form, by default in a new browser. Raise HTTPError if the hub rejects it."""
    browser = browser or urllib.request.build_opener(
        urllib.request.HTTPCookieProcessor(CookieJar()), urllib.request.HTTPSHandler(context=ANY_CERTIFICATE)
    )
    with browser.open(f"{hub_url}/hub/login", timeout=TIMEOUT_SECONDS) as page:
        match = re.search(r'name="_xsrf" value="([^"]+)"', page.read().decode())
    assert match, "the login page has no form with an XSRF token"
    fields = {"username": name, "password": password, "_xsrf": match[1]}
    # The default redirect would start the learner's server. Leave that to `start_server`.
    form = urllib.parse.urlencode(fields).encode()
    with browser.open(
        f"{hub_url}/hub/login?next={urllib.parse.urlsplit(hub_url).path}/hub/home",
        form,
        timeout=TIMEOUT_SECONDS,
    ) as page:
        home = page.read().decode()
    xsrf = re.search(r'xsrf_token: "([^"]+)"', home)
    user = re.search(r'user: ("[^"]+")', home)
    assert xsrf and user, home
    username = json.loads(user[1])
    request = urllib.request.Request(
        f"{hub_url}/hub/api/users/{urllib.parse.quote(username)}/tokens",
        data=b"{}",
        headers={"X-XSRFToken": xsrf[1], "Content-Type": "application/json"},
    )
    with browser.open(request, timeout=TIMEOUT_SECONDS) as response:
        return HubUser(hub_url, username, json.load(response)["token"], browser)


@dataclass
class Hub:
    process: subprocess.Popen[bytes]
    url: str
    folder: Path
    ports: Sequence[int]

    def home(self, name: str) -> Home:
        return Home(self.folder / "learners" / name / "region")


@contextmanager
def workshop_folder() -> Iterator[Path]:
    """Yield a temporary folder, and afterwards remove the Unix users whose homes are in it."""
    with temporary_server_folder() as folder:
        try:
            yield folder
        finally:
            for account in pwd.getpwall():
                if account.pw_name.startswith(ACCOUNT_PREFIX) and Path(account.pw_dir).is_relative_to(folder):
                    run_command(["/usr/sbin/userdel", "--force", account.pw_name], check=True)


@contextmanager
def start_hub(config: Path = WORKSHOP / "jupyterhub_config.py") -> Iterator[Hub]:
    """Run the hub with `config` on free ports."""
    with workshop_folder() as folder, run_hub(folder, config) as hub:
        yield hub


@contextmanager
def run_hub(
    folder: Path,
    config: Path = WORKSHOP / "jupyterhub_config.py",
    ports: Sequence[int] = (),
    prefix: str = "",
    *,
    scheme: str = "https",
    command: Sequence[str] = (),
    **options: Any,
) -> Iterator[Hub]:
    """Like `start_hub`, in a folder that outlives it. With `ports`, it has the addresses of an earlier run.

    `command` replaces the hub's usual one, and `options` are for `Popen`.
    """
    public_port, hub_port, proxy_api_port = ports = ports or [reserve_port() for _ in range(3)]
    url = f"{scheme}://127.0.0.1:{public_port}{prefix}"
    command = list(command or [sys.executable, "-m", "jupyterhub", "-f", str(config)])
    command += [f"--JupyterHub.bind_url={url}", f"--JupyterHub.hub_port={hub_port}"]
    command += [f"--ConfigurableHTTPProxy.api_url=http://127.0.0.1:{proxy_api_port}"]
    options.setdefault(
        "env", learner_environment(folder) | {"WORKSHOP_FOLDER": str(folder), "AURORA_LAB_COURSE": ""}
    )
    log_file = folder / "hub.log"
    with log_file.open("wb") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, **options)
    try:

        def is_running() -> bool:
            assert process.poll() is None, log_file.read_text()
            return "JupyterHub is now running" in log_file.read_text()

        eventually(is_running, f"the hub starts; see {log_file}", TIMEOUT_SECONDS)
        yield Hub(process, url, folder, ports)
    finally:
        process.send_signal(signal.SIGTERM)  # uv passes this one on
        try:
            process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()

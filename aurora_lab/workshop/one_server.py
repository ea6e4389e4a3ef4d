"""JupyterHub's configuration for a workshop on one machine, with processes or with Docker. See docker/workshop/."""

from __future__ import annotations

import atexit
import os
import secrets
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
from tornado.web import RequestHandler

from aurora_lab.common.environment import CA_VARIABLES, PROXY_VARIABLES
from aurora_lab.common.learner_folders import TEACHER_USER, list_homes, record_typed_name
from aurora_lab.common.ports import find_free_port, is_port_free
from aurora_lab.common.timeouts import wait_until
from aurora_lab.course.formats.notebooks import decode_text
from aurora_lab.emulator.client.client import RegionError, begin_stopping_region
from aurora_lab.workshop.client import CLASS_URL_VARIABLE
from aurora_lab.workshop.hub_config import configure_class

PASSWORD_LENGTHS = {"password": 8, "teacher-password": 32}
DOWNLOAD_VARIABLES = (*CA_VARIABLES, *PROXY_VARIABLES, "no_proxy", "NO_PROXY", "CONDA_CHANNEL_ALIAS")
"""A learner's region may download an engine, but the hub passes on hardly any variable by itself."""
DOCKER_SERVICE_PORT = 10101
SERVICE_PORT_FILE = "class-port"


def enter_workshop_folder() -> Path:
    """Create the folder for the hub's files and for `learners`, and make it the working directory."""
    folder = Path(os.environ.get("WORKSHOP_FOLDER", "~/aurora-workshop")).expanduser().absolute()
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    os.chdir(folder)
    return folder


def configure_passwords(config: Any, folder: Path) -> None:
    """Admit the class and the teacher by the passwords in two files, which the first start generates."""
    passwords = {}
    for name, length in PASSWORD_LENGTHS.items():
        path = folder / name
        if not path.exists() or not path.read_bytes().strip():
            path.write_text(secrets.token_hex(length // 2))
        passwords[name] = decode_text(path.read_bytes()).strip()
        _announce(f"{name}: {passwords[name]}")
    config.JupyterHub.authenticator_class = "shared-password"
    config.SharedPasswordAuthenticator.user_password = passwords["password"]
    config.SharedPasswordAuthenticator.admin_password = passwords["teacher-password"]
    config.Authenticator.admin_users = {TEACHER_USER}
    config.Authenticator.allow_all = True


def configure_one_server(config: Any, folder: Path) -> None:
    """Add the class service and the proxy, and run each learner's server as a process of this user."""
    if os.geteuid() == 0:
        _announce("Unless learners have containers, they are root, like you. See Security in hosting.md.")
    service_url = f"http://127.0.0.1:{_choose_service_port(folder)}"
    configure_class(config, folder, service_url, "127.0.0.1")

    def keep_typed_name(
        _authenticator: object, handler: RequestHandler, user: dict[str, object]
    ) -> dict[str, object]:
        if (name := handler.get_argument("username", "")).lower() == user["name"]:
            record_typed_name(folder / "learners", name)
        return user

    config.SharedPasswordAuthenticator.post_auth_hook = keep_typed_name
    config.JupyterHub.spawner_class = "aurora_lab.workshop.spawner.ForkingSpawner"
    spawner = config.SimpleLocalProcessSpawner
    spawner.home_dir_template = f"{folder}/learners/{{username}}"
    spawner.environment = {
        **{name: os.environ[name] for name in DOWNLOAD_VARIABLES if name in os.environ},
        CLASS_URL_VARIABLE: f"{service_url}/services/class/",
        "AURORA_LAB_HOME": lambda spawner: f"{spawner.home_dir}/region",
    }
    spawner.cmd = ["serve", "--runtime", "embedded"]
    # A whole class starts and stops at once.
    config.Spawner.start_timeout = config.Spawner.http_timeout = 300
    config.LocalProcessSpawner.interrupt_timeout = 60
    atexit.register(stop_regions, folder / "learners")
    atexit.register(_terminate_children)


def configure_docker(config: Any) -> None:
    """After `configure_one_server`, run the learners' servers in containers on the network of compose.yml."""
    config.JupyterHub.spawner_class = "docker"
    config.JupyterHub.hub_ip = "0.0.0.0"
    config.JupyterHub.hub_connect_ip = "hub"
    # Learners' containers reach the class service over Docker's network. Its port isn't published.
    service = config.JupyterHub.services[0]
    service["url"] = f"http://127.0.0.1:{DOCKER_SERVICE_PORT}"
    service["command"][-1] = "0.0.0.0"
    spawner = config.DockerSpawner
    spawner.environment = {CLASS_URL_VARIABLE: f"http://hub:{DOCKER_SERVICE_PORT}/services/class/"}
    spawner.remove = True
    # Seconds to send the last report and stop the region.
    spawner.extra_create_kwargs = {"stop_timeout": 45}


def stop_regions(folder: Path) -> None:
    """Stop every region of the class, including those that a checkpoint started for learners who are signed out.

    All are asked first, so that they stop concurrently. The hub calls this at exit, when Python can't start threads.
    """
    waits = {name: begin_stopping_region(home) for name, home in list_homes(folder).items()}
    for name, wait_until_stopped in waits.items():
        try:
            if wait_until_stopped is not None:
                wait_until_stopped()
        except RegionError as error:
            sys.stderr.write(f"The region of {name} is still running: {error}\n")


def _choose_service_port(folder: Path) -> int:
    """Keep the last run's port. Learners' servers outlive a hub that is killed, and go on reporting to that port."""
    path = folder / SERVICE_PORT_FILE
    with suppress(OSError, ValueError, OverflowError):
        port = int(path.read_text())
        # The service of a hub that has just been killed needs a moment to exit.
        if wait_until(lambda: is_port_free("127.0.0.1", port), 3):
            return port
    port = find_free_port()
    path.write_text(str(port))
    return port


def _terminate_children() -> None:
    """Stop the proxy and the class service, which would otherwise keep their ports after a failed start of the hub."""
    children = psutil.Process().children()
    for child in children:
        with suppress(psutil.NoSuchProcess):
            child.terminate()
    psutil.wait_procs(children, 10)


def _announce(text: str) -> None:
    print(text, flush=True)  # noqa: T201 - the hub's log isn't set up yet

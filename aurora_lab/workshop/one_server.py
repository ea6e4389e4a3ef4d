"""JupyterHub's configuration for a workshop on one machine, with processes or with Docker. See docker/workshop/."""

import atexit
import hashlib
import os
import pwd
import re
import secrets
import shutil
import sys
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import Any

import psutil
from jupyterhub.app import JupyterHub  # type: ignore[import-untyped]

from aurora_lab.common.environment import CA_VARIABLES, PROXY_VARIABLES
from aurora_lab.common.learner_folders import TEACHER_USER
from aurora_lab.common.ports import find_free_port, is_port_free
from aurora_lab.common.timeouts import wait_until
from aurora_lab.common.user_text import decode_text
from aurora_lab.course.places import COURSE_ENV_VAR, find_places
from aurora_lab.emulator.controlplane.release import PACKAGE_DIR
from aurora_lab.workshop.accounts import run_tool
from aurora_lab.workshop.client import CLASS_URL_VARIABLE
from aurora_lab.workshop.https import describe_certificate, ensure_certificate, is_loopback
from aurora_lab.workshop.hub_config import configure_class
from aurora_lab.workshop.machine import DOCKER_COMMAND, prepare_machine
from aurora_lab.workshop.shared_user_migration import migrate_shared_user_folder
from aurora_lab.workshop.spawner import MAX_PROCESSES
from aurora_lab.workshop.store import REPORTS_FOLDER, read_cookie_secret

NEEDS_ROOT = f"""\
The hub gives each learner a Unix user, so it needs root. On Linux, run this in your clone:

    uv run --group workshop sudo .venv/bin/python -B -m jupyterhub -f docker/workshop/jupyterhub_config.py

Without sudo, or on a Mac, use Docker:

    {DOCKER_COMMAND}
"""
PASSWORD_GROUPS = {"password": 3, "teacher-password": 7}
"""The length of each generated password, in groups of four characters. A group has 20 bits."""
PASSWORD_ALPHABET = "abcdefghjkmnpqrstuvwxyz23456789"
"""Without those that are confused on a projector."""
DOWNLOAD_VARIABLES = (*CA_VARIABLES, *PROXY_VARIABLES, "no_proxy", "NO_PROXY", "CONDA_CHANNEL_ALIAS", "UV")
"""A learner's region may download an engine, but the hub passes on hardly any variable by itself."""
SUDO_DROPS = (*DOWNLOAD_VARIABLES, "WORKSHOP_FOLDER", "UV_DEFAULT_INDEX", "UV_INDEX_URL")
TEACHERS_FILES = ("reports", "class*", "*password", "generated-*")
DOCKER_SERVICE_PORT = 10101
MAX_DOCKER_NAME = 255 - len("aurora-workshop-")
"""Of a learner's escaped name. A volume's name is a file name."""
SERVICE_PORT_FILE = "class-port"


def enter_workshop_folder() -> Path:
    """Create the folder for the hub's files and for `learners`, and make it the working directory.

    Exit with advice if a hub is starting without root, or if root would follow a link there.
    """
    if JupyterHub.initialized() and os.geteuid() != 0:
        sys.exit(NEEDS_ROOT)
    if "SUDO_UID" in os.environ:
        with suppress(psutil.Error):
            before_sudo = psutil.Process(os.getppid()).environ()
            for name in before_sudo.keys() & SUDO_DROPS:
                os.environ.setdefault(name, before_sudo[name])
    teacher = _find_sudo_user()
    default = f"~{teacher}/aurora-workshop"
    folder = Path(os.environ.get("WORKSHOP_FOLDER") or default).expanduser().absolute()
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    os.chdir(folder)
    if links := run_tool("find", ".", "-path", "./learners/*", "-prune", "-o", "-type", "l", "-print"):
        sys.exit(f"The hub runs as root, and follows no symbolic links in {folder}. Remove these:\n{links}")
    if JupyterHub.initialized() and migrate_shared_user_folder(folder):
        _announce(
            "Learners could read the teacher's files in this folder's last workshop. So everyone signs in again."
        )
    return folder


def _find_sudo_user() -> str:
    """Return the clone's owner if they have run `sudo`, and otherwise ""."""
    uid = PACKAGE_DIR.stat().st_uid
    return pwd.getpwuid(uid).pw_name if os.environ.get("SUDO_UID") == str(uid) else ""


def configure_passwords(config: Any, folder: Path) -> None:
    """Admit the class and the teacher by the passwords in two files, which the first start generates."""
    passwords = {}
    for name, count in PASSWORD_GROUPS.items():
        path = folder / name
        if not path.exists() or not path.read_bytes().strip():
            groups = ("".join(secrets.SystemRandom().choices(PASSWORD_ALPHABET, k=4)) for _ in range(count))
            path.write_text("-".join(groups))
        passwords[name] = decode_text(path.read_bytes()).strip()
        _announce(f"{name}: {passwords[name]}")
    config.JupyterHub.authenticator_class = "shared-password"
    config.SharedPasswordAuthenticator.user_password = passwords["password"]
    config.SharedPasswordAuthenticator.admin_password = passwords["teacher-password"]
    config.Authenticator.admin_users = {TEACHER_USER}
    config.Authenticator.allow_all = True


def configure_one_server(config: Any, folder: Path) -> None:
    """Add the class service, the proxy and HTTPS, and run each learner's server as a Unix user of their own."""
    service_url = f"http://127.0.0.1:{_choose_service_port(folder)}"
    configure_class(config, folder, service_url, "127.0.0.1")
    _configure_https(config, folder)
    service = config.JupyterHub.services[0]
    course = str(find_places().root)  # Learners can see no other.
    service["environment"] |= {"PYTHONDONTWRITEBYTECODE": "1", COURSE_ENV_VAR: course}
    if teacher := _find_sudo_user():
        # So the teacher can read the reports, and root parses nothing that learners send.
        service["user"] = teacher
        read_cookie_secret(folder)
        (folder / REPORTS_FOLDER).mkdir(exist_ok=True)
        run_tool("chown", "-RP", f"{teacher}:", *chain(*map(folder.glob, TEACHERS_FILES)))
        shutil.chown(folder, teacher)
    if JupyterHub.initialized():
        # The hub calls this once it has read its whole configuration.
        JupyterHub.instance().observe(lambda change: prepare_machine(change.new), "spawner_class")
    config.JupyterHub.spawner_class = "aurora_lab.workshop.spawner.ForkingSpawner"
    spawner = config.SimpleLocalProcessSpawner
    spawner.home_dir_template = f"{folder}/learners/{{username}}"
    spawner.environment = {
        **{name: os.environ[name] for name in DOWNLOAD_VARIABLES if name in os.environ},
        "PATH": f"{Path(sys.executable).parent}:/usr/local/bin:/usr/bin:/bin",
        COURSE_ENV_VAR: course,
        CLASS_URL_VARIABLE: f"{service_url}/services/class/",
        "AURORA_LAB_HOME": lambda spawner: f"{spawner.home_dir}/region",
    }
    spawner.cmd = ["serve", "--runtime", "embedded"]
    # A whole class starts and stops at once.
    config.Spawner.start_timeout = config.Spawner.http_timeout = 300
    config.LocalProcessSpawner.interrupt_timeout = 60
    atexit.register(_terminate_children)


def configure_docker(config: Any) -> None:
    """After `configure_one_server`, run the learners' servers in containers on the network of compose.yml."""
    config.JupyterHub.spawner_class = "docker"
    config.JupyterHub.hub_ip = "0.0.0.0"
    config.JupyterHub.hub_connect_ip = "hub"
    # Learners' containers reach the class service over Docker's network. Its port isn't published.
    service = config.JupyterHub.services[0]
    service["url"] = f"http://127.0.0.1:{DOCKER_SERVICE_PORT}"
    service["environment"]["CLASS_LISTEN_ADDRESS"] = "0.0.0.0"
    spawner = config.DockerSpawner
    spawner.environment = {CLASS_URL_VARIABLE: f"http://hub:{DOCKER_SERVICE_PORT}/services/class/"}
    spawner.remove = True
    spawner.escape = _escape_for_docker
    spawner.extra_host_config = {"pids_limit": MAX_PROCESSES}
    # Seconds to send the last report and stop the region.
    spawner.extra_create_kwargs = {"stop_timeout": 45}


def _escape_for_docker(name: str) -> str:
    """Escape as DockerSpawner does, which makes six characters of a Cyrillic letter, and shorten a long result."""
    escaped = re.sub(r"[^a-z0-9]", lambda match: f"-{match[0].encode().hex('-')}", name)
    return escaped if len(escaped) <= MAX_DOCKER_NAME else hashlib.sha256(name.encode()).hexdigest()


def _configure_https(config: Any, folder: Path) -> None:
    """Generate a certificate, unless the teacher has one, or the hub listens on loopback for a proxy of theirs."""
    hub = config.JupyterHub
    options = {**hub, **(JupyterHub.instance().cli_config.JupyterHub if JupyterHub.initialized() else {})}
    certificate = options.get("ssl_cert")
    url = options.get("bind_url") or f"//{options.get('ip')}".replace("//::1", "//[::1]")
    if not certificate and (url.startswith("https:") or not is_loopback(url)):
        certificate, hub.ssl_key = ensure_certificate(folder)
        hub.ssl_cert = certificate
    try:
        fingerprint = describe_certificate(
            config, certificate and Path(certificate).read_text("ascii", "ignore")
        )
    except (OSError, ValueError) as error:
        sys.exit(f"{certificate} must be the full path of a certificate in PEM format ({error}).")
    if fingerprint:
        _announce(f"Browsers will warn about the certificate once. Its SHA-256 fingerprint: {fingerprint}")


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

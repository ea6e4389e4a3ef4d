"""A workshop on one machine, without Docker. Each learner gets a region and a JupyterLab.

    uv run --group workshop jupyterhub -f docker/workshop/jupyterhub_config.py

Learners open http://THIS-MACHINE:8000, choose a name and enter the class's password. The password only keeps out
strangers. All servers run as your user, so a learner can read your files and those of other learners. Run the hub as
a user who owns nothing else, and never as root. Without an HTTPS proxy in front, passwords travel in clear text.
"""

import atexit
import contextlib
import os
import secrets
import socket
import sys
from pathlib import Path

import psutil
from tornado.web import RequestHandler

from aurora_lab.cli.teaching.hub_config import configure_class
from aurora_lab.common.environment import CA_VARIABLES, PROXY_VARIABLES
from aurora_lab.course.overview.classroom import record_typed_name, stop_regions

c = get_config()  # noqa: F821 - defined by JupyterHub
school_sign_in = Path(__file__).absolute().with_name("sign_in.py")

# This folder holds the hub's files, and one folder per learner under `learners`.
folder = Path(os.environ.get("WORKSHOP_FOLDER", "~/aurora-workshop")).expanduser().absolute()
folder.mkdir(mode=0o700, parents=True, exist_ok=True)
os.chdir(folder)

if hasattr(os, "geteuid") and os.geteuid() == 0:
    print("Unless learners have containers, they are root, like you. See Security in hosting.md.", flush=True)  # noqa: T201

if school_sign_in.exists():  # It chooses another of JupyterHub's authenticators, and names the teachers.
    load_subconfig(str(school_sign_in))  # noqa: F821
else:
    # The passwords are generated at the first start and then kept. To choose your own, write them to these files.
    for name, characters in (("password", 8), ("teacher-password", 32)):
        if not Path(name).exists() or not Path(name).read_text().strip():
            Path(name).write_text(secrets.token_hex(characters // 2))
        print(f"{name}: {Path(name).read_text().strip()}", flush=True)  # noqa: T201
    c.JupyterHub.authenticator_class = "shared-password"
    c.SharedPasswordAuthenticator.user_password = Path("password").read_text().strip()
    c.SharedPasswordAuthenticator.admin_password = Path("teacher-password").read_text().strip()
    c.Authenticator.admin_users = {"teacher"}
    c.Authenticator.allow_all = True

# Learners' servers report to the class service, which has the dashboard: http://THIS-MACHINE:8000/services/class/
with socket.socket() as probe:
    probe.bind(("127.0.0.1", 0))
    port = probe.getsockname()[1]
configure_class(c, folder, f"http://127.0.0.1:{port}", "127.0.0.1")


def keep_typed_name(
    _authenticator: object, handler: RequestHandler, user: dict[str, object]
) -> dict[str, object]:
    if (name := handler.get_argument("username", "")).lower() == user["name"]:
        record_typed_name(folder / "learners", name)
    return user


c.SharedPasswordAuthenticator.post_auth_hook = keep_typed_name
c.JupyterHub.spawner_class = "aurora_lab.cli.teaching.hub_spawner.ForkingSpawner"
c.SimpleLocalProcessSpawner.home_dir_template = f"{folder}/learners/{{username}}"
# A learner's region may download an engine, but the hub passes on hardly any variable by itself.
DOWNLOAD_VARIABLES = (*CA_VARIABLES, *PROXY_VARIABLES, "no_proxy", "NO_PROXY", "CONDA_CHANNEL_ALIAS")
c.SimpleLocalProcessSpawner.environment = {
    **{name: os.environ[name] for name in DOWNLOAD_VARIABLES if name in os.environ},
    "AURORA_LAB_CLASS_URL": f"http://127.0.0.1:{port}/services/class/",
    "AURORA_LAB_HOME": lambda spawner: f"{spawner.home_dir}/region",
}
c.SimpleLocalProcessSpawner.cmd = ["serve", "--runtime", "embedded"]
c.Spawner.start_timeout = c.Spawner.http_timeout = 300  # Seconds. A whole class starts at once.
c.LocalProcessSpawner.interrupt_timeout = 60  # A whole class also stops at once.
atexit.register(stop_regions, folder / "learners")
# While a learner's server starts, the hub's progress page sends one request, which is answered when it is ready. By
# default the proxy gives up after 20 seconds, which leaves the page waiting forever. It also forwards only ten requests
# at a time, which would lock out the eleventh learner, and no response over 100 MB, such as a class's
# notebooks.
PROXY_SCRIPT = """
from tornado.httpclient import AsyncHTTPClient
AsyncHTTPClient.configure(None, max_clients=10_000, max_body_size=2**31)
from configurable_http_proxy.cli import main
main()
"""
c.ConfigurableHTTPProxy.command = [sys.executable, "-c", PROXY_SCRIPT, "--proxy-timeout", "600000"]


def terminate_children() -> None:
    """Stop the proxy and the dashboard, which would otherwise keep their ports after a failed start of the hub."""
    children = psutil.Process().children()
    for child in children:
        with contextlib.suppress(psutil.NoSuchProcess):
            child.terminate()
    psutil.wait_procs(children, 10)


atexit.register(terminate_children)

"""The part of JupyterHub's configuration that one server, Docker and Kubernetes share. See docker/workshop/."""

import sys
from pathlib import Path
from typing import Any

from jupyterhub import orm, roles  # type: ignore[import-untyped]
from jupyterhub.services.service import Service  # type: ignore[import-untyped]
from sqlalchemy import event
from tornado.web import HTTPError

from aurora_lab.workshop.hub_api import SCOPES

SIGN_IN_TEMPLATES = Path(__file__).with_name("templates") / "hub"
CANNOT_RENAME = (
    "An account can't be renamed, because the learner's files and grades are stored under its name."
)


def configure_class(config: Any, folder: Path, url: str, listen: str = "") -> None:
    """Add the class service and, unless another authenticator is configured, the class's sign-in.

    The service keeps its files in `folder`. The proxy reaches it at `url`, and it listens on the address `listen`, or
    on all.
    """
    hub = config.JupyterHub
    environment = {"CLASS_LISTEN_ADDRESS": listen}
    if hub.authenticator_class == "shared-password":
        hub.authenticator_class = "aurora_lab.workshop.authenticator.ClassAuthenticator"
        config.ClassAuthenticator.folder = str(folder)
        hub.template_vars = {"has_class_password": True, **hub.get("template_vars", {})}
        environment["CLASS_PASSWORD"] = config.SharedPasswordAuthenticator.get("user_password", "")
    hub.template_paths = [*hub.get("template_paths", []), str(SIGN_IN_TEMPLATES)]
    if "proxy_class" not in hub:
        hub.proxy_class = "aurora_lab.workshop.proxy.DownloadedProxy"
    hub.load_roles = [*hub.get("load_roles", []), {"name": "class", "scopes": SCOPES, "services": ["class"]}]
    event.listen(orm.User.name, "set", _refuse_rename, active_history=True)
    roles.get_default_roles = _list_default_roles
    hub.default_url = _find_landing_page
    hub.service_check_interval = 0  # The check only logs, and raises if it runs while the hub is stopping.
    service: dict[str, Any] = {
        "name": "class",
        "url": url,
        "command": [sys.executable, "-P", "-m", "aurora_lab.workshop", str(folder)],
        "environment": environment,
        "oauth_no_confirm": True,
    }
    # The hub exits if the service is late, and a first start can keep the machine busy. The Helm chart's JupyterHub 5
    # refuses this setting.
    if Service.class_traits().get("timeout"):
        service["timeout"] = 300
    hub.services = [service, *hub.get("services", [])]


def _find_landing_page(handler: Any) -> str:
    """Send a teacher to the dashboard. For everyone else, "" leaves the choice to the hub."""
    return f"{handler.base_url}services/class/" if handler.current_user and handler.current_user.admin else ""


def _list_default_roles(list_originals: Any = roles.get_default_roles) -> Any:
    """Keep teachers out of learners' servers, whose pages could use the teacher's session on the hub.

    JupyterHub refuses a configuration that changes the role `admin`, but resets it to this default at each start.
    """
    return [
        role | {"scopes": [scope for scope in role["scopes"] if scope not in ("access:servers", "shares")]}
        for role in list_originals()
    ]


def _refuse_rename(_user: object, new: str, old: object, _initiator: object) -> None:
    """JupyterHub has no setting or hook for this."""
    if isinstance(old, str) and new != old:
        raise HTTPError(400, CANNOT_RENAME)

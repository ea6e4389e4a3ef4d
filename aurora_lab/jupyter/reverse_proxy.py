"""Supports a reverse proxy in front of JupyterLab, such as that of GitHub Codespaces.

JupyterLab rejects unknown host names to protect against other websites. These settings allow the proxy's name. The
token is still required.
"""

import re
from dataclasses import dataclass
from urllib.parse import urlsplit

from aurora_lab.common.type_aliases import Environment
from aurora_lab.course.places import CourseError

ADDRESS_VARIABLE = "AURORA_LAB_ADDRESS"
"""Holds the public URL, such as `https://lab.example.org`. `{port}` stands for JupyterLab's port."""
CODESPACES_URL_TEMPLATE = "https://{name}-{{port}}.{domain}"


@dataclass(frozen=True, slots=True)
class ReverseProxy:
    """A reverse proxy through which browsers reach JupyterLab."""

    url_template: str
    """The public URL, with `{port}` as a placeholder for JupyterLab's port."""

    def public_url(self, port: int) -> str:
        return self.url_template.replace("{port}", str(port))

    def jupyter_settings(self, port: int) -> dict[str, object]:
        """Return the settings that make JupyterLab accept requests for the public URL."""
        address = self.public_url(port)
        # For same-origin requests, Codespaces rewrites the origin to localhost.
        origins = "|".join(re.escape(origin) for origin in (address, f"http://localhost:{port}"))
        return {
            "ServerApp.local_hostnames": ["localhost", urlsplit(address).hostname],
            "ServerApp.allow_origin_pat": origins,
        }


def detect_reverse_proxy(environ: Environment) -> ReverseProxy | None:
    """Return the proxy that the environment configures, or None. Raise CourseError for an invalid URL."""
    if url := environ.get(ADDRESS_VARIABLE):
        return ReverseProxy(_normalize_origin(url))
    name = environ.get("CODESPACE_NAME")
    domain = environ.get("GITHUB_CODESPACES_PORT_FORWARDING_DOMAIN")
    if environ.get("CODESPACES") == "true" and name and domain:
        return ReverseProxy(CODESPACES_URL_TEMPLATE.format(name=name, domain=domain))
    return None


def _normalize_origin(url: str) -> str:
    """Return `url` in the form of a browser origin. Raise CourseError if it isn't one."""
    try:
        parts = urlsplit(url.strip().replace("{port}", "1"))
        is_valid = parts.scheme in {"http", "https"} and parts.hostname and parts.port != 0
    except ValueError:
        is_valid = False
    if not is_valid or parts.path.strip("/") or parts.query or parts.fragment or parts.username:
        raise CourseError(
            f"{ADDRESS_VARIABLE} is {url!r}. It must be the beginning of the address that your browser uses, "
            "with no path: https://lab.example.org or https://lab-{port}.example.org."
        )
    return url.strip().rstrip("/").lower()

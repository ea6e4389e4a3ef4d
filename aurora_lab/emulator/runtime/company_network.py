"""Gives a download the company's certificate authorities, and says whether they, the proxy or the network failed it."""

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.environment import CA_VARIABLES, PROXY_VARIABLES

CONFIG_FILES = (
    "~/.condarc",
    "~/.config/pip/pip.conf",
    "~/.pip/pip.conf",
    "~/Library/Application Support/pip/pip.conf",
    "/etc/pip.conf",
    "$CONDARC",
    "$PIP_CONFIG_FILE",
)
SYSTEM_BUNDLES = (
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/cert.pem",
)
_CA_SETTING = re.compile(r"""^(?:cert|ssl_verify) *[=:] *["']?([^"'#\n]*[^"'#\s])""", re.MULTILINE)
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")

# uv, pip and py-rattler exit with the same code whatever has failed, so only their output tells.
_CERTIFICATE_ERROR = re.compile(
    "invalid peer certificate|CERTIFICATE_VERIFY_FAILED|TLS CA certificate bundle"
)
_OFFLINE_ERROR = re.compile("network was disabled|connectivity is disabled")
_PROXY_ERROR = re.compile("tunnel error|Tunnel connection failed|ProxyError|SOCKS|407 Proxy")
_PIP_CONNECT_ERROR = re.compile("connection broken by")
"""pip doesn't say whether it tried to connect to a proxy."""
_HTTP_ERROR = re.compile(r"HTTP (?:status \w+ error \(|[Ee]rror )(\d{3})")


def ca_variables(folder: Path) -> dict[str, str]:
    """If the user has named CAs to any tool, bundle them and the system's in `folder`, and return variables for that.

    uv, pip, urllib and py-rattler each read other settings, and each setting replaces the public CAs.
    """
    names = [*(os.environ.get(name, "") for name in CA_VARIABLES), *_CA_SETTING.findall(_read(CONFIG_FILES))]
    if not _CERTIFICATE.search(certificates := _read(names)):
        return {}
    bundle = folder / "ca-bundle.pem"
    unique = dict.fromkeys(_CERTIFICATE.findall(certificates + _read(SYSTEM_BUNDLES)))
    bundle.write_text("\n".join(unique), encoding="utf-8")
    return dict.fromkeys(CA_VARIABLES, str(bundle))


def _read(names: Iterable[str]) -> str:
    """Return the text of those files that can be read. A folder stands for the files in it."""
    texts = []
    for name in filter(None, map(os.path.expandvars, names)):
        path = Path(os.path.expanduser(name))  # noqa: PTH111 - there may be no home
        with suppress(OSError):
            for file in path.iterdir() if path.is_dir() else [path]:
                with suppress(OSError):
                    texts.append(file.read_text(encoding="utf-8", errors="replace"))
    return "\n".join(texts)


def diagnose(output: str) -> str:
    """Return the cause of a failed download and what to do, without a final period."""
    # Only the names are quoted, because a proxy's URL may have a password.
    proxies = ", ".join(filter(os.environ.get, PROXY_VARIABLES))
    if _OFFLINE_ERROR.search(output):
        return "uv is set to stay offline. Unset UV_OFFLINE, or `offline` in uv.toml, and start the lab again"
    if _CERTIFICATE_ERROR.search(output):
        return (
            "The server's certificate isn't trusted. If your company inspects TLS, set SSL_CERT_FILE to a PEM file "
            "with its CA, and start the lab again"
        )
    if _PROXY_ERROR.search(output) or (proxies and _PIP_CONNECT_ERROR.search(output)):
        return (
            f"The proxy in {proxies or 'the settings of uv, pip or pixi'} can't be reached, or has refused. Check its "
            "http:// address and its login, and start the lab again"
        )
    if status := _HTTP_ERROR.search(output):
        return (
            f"The server answered with HTTP {status[1]}. Check your mirror's address and login, and try again"
        )
    return ""

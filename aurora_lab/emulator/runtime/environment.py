"""Which of the user's settings reach the processes that the lab starts.

    process                                     gets                                       built by
    the region, the checker, the grader, and    no client settings and no dotfiles         `internal`, `isolated`
    commands that call a region of their own
    a kernel, and psql, mysql and aws in it     the region, and every client's defaults    `Audience.NOTEBOOK`
    a connected shell                           the region, and the user's preferences     `Audience.SHELL`
    the user's program, in a drill or a test    the region, and all its other settings     `Audience.PROGRAM`
    a credential helper for a real account      the environment from before the lab        `user_environment`

`emulator/client/environment.py` adds the region's address for an audience, and has `user_environment`. Database servers
inherit nothing at all (`embedded.py`).

The lists follow the documentation of libpq, psql, MySQL's clients, the AWS SDKs and CLI, Python, IPython and Jupyter.
A test fails if libpq or botocore reads a variable that none of them names.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator, Mapping, MutableMapping
from contextlib import contextmanager
from enum import Enum, auto
from pathlib import Path


class Audience(Enum):
    """Whom an environment that points to the region is for."""

    NOTEBOOK = auto()
    SHELL = auto()
    PROGRAM = auto()


AWS_REDIRECTS = (
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_SESSION_TOKEN",
    "AWS_SECURITY_TOKEN",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CREDENTIAL_EXPIRATION",
    "AWS_CREDENTIAL_FILE",
    "AWS_ACCOUNT_ID",
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
    "AWS_ENDPOINT_DISCOVERY_ENABLED",
    "AWS_USE_FIPS_ENDPOINT",
    "AWS_USE_DUALSTACK_ENDPOINT",
    "AWS_AUTH_SCHEME_PREFERENCE",
    "AWS_SIGV4A_SIGNING_REGION_SET",
)
"""They select other credentials, another endpoint or another signature. Nobody gets them."""
AWS_REDIRECT_PREFIXES = ("AWS_ENDPOINT_URL_", "AWS_BEARER_TOKEN_")
"""The same for a single service."""
DATABASE_REDIRECTS = (
    "PGHOST",
    "PGSERVICE",
    "PGSERVICEFILE",
    "PGUSER",
    "PGDATABASE",
    "PGSSLSNI",
    "PGSSLNEGOTIATION",
    "PGSSLCERT",
    "PGSSLKEY",
    "PGSSLCERTMODE",
    "PGSSLCRL",
    "PGSSLCRLDIR",
    "PGREQUIRESSL",
    "PGREQUIREPEER",
    "PGREQUIREAUTH",
    "PGGSSENCMODE",
    "MYSQL_HOST",
    "MYSQL_TCP_PORT",
    "MYSQL_UNIX_PORT",
)
"""They name another server or user, or demand what the region doesn't offer. Nobody gets them."""
SESSION_OPTIONS = ("PGOPTIONS", "PGTARGETSESSIONATTRS", "PGLOADBALANCEHOSTS")
"""They were meant for another database, unless they are a program's: then they are part of what is tested."""
PREFERENCES = (
    # libpq and psql
    "PGAPPNAME",
    "PGCHANNELBINDING",
    "PGCLIENTENCODING",
    "PGCONNECT_TIMEOUT",
    "PGDATESTYLE",
    "PGGEQO",
    "PGTZ",
    "PGLOCALEDIR",
    "PGMINPROTOCOLVERSION",
    "PGMAXPROTOCOLVERSION",
    "PGSSLMINPROTOCOLVERSION",
    "PGSSLMAXPROTOCOLVERSION",
    "PGSSLCOMPRESSION",
    "PGKRBSRVNAME",
    "PGGSSLIB",
    "PGGSSDELEGATION",
    "PG_COLOR",
    "PG_COLORS",
    "PSQL_PAGER",
    "PSQL_WATCH_PAGER",
    # MySQL's clients
    "MYSQL_DEBUG",
    "MYSQL_GROUP_SUFFIX",
    "MYSQL_HOME",
    "LIBMYSQL_PLUGINS",
    "LIBMYSQL_PLUGIN_DIR",
    # AWS
    "AWS_DEFAULT_OUTPUT",
    "AWS_CLI_ERROR_FORMAT",
    "AWS_CLI_FILE_ENCODING",
    "AWS_CLI_OUTPUT_ENCODING",
    "AWS_CLI_UPGRADE_DEBUG_MODE",
    "AWS_DATA_PATH",
    "AWS_DEFAULTS_MODE",
    "AWS_MAX_ATTEMPTS",
    "AWS_RETRY_MODE",
    "AWS_CSM_ENABLED",
    "AWS_REQUEST_MIN_COMPRESSION_SIZE_BYTES",
    "AWS_DISABLE_REQUEST_COMPRESSION",
    "BOTOCORE_EXPERIMENTAL__PLUGINS",
    # Files that the shell of `!` and `%%bash` would run first, and that could set all of the above again.
    "BASH_ENV",
    "ENV",
)
"""They change what a command prints or how long it tries. Shells and programs keep them; lessons need the defaults."""
PYTHON_OPTIONS = (
    "PYTHONASYNCIODEBUG",
    "PYTHONBREAKPOINT",
    "PYTHONDEVMODE",
    "PYTHONINSPECT",
    "PYTHONIOENCODING",
    "PYTHONOPTIMIZE",
    "PYTHONPROFILEIMPORTTIME",
    "PYTHONSTARTUP",
    "PYTHONTRACEMALLOC",
    "PYTHONVERBOSE",
    "PYTHONWARNDEFAULTENCODING",
    "PYTHONWARNINGS",
)
"""They change how Python behaves. Those that say where its packages and bytecode are stay: the lab may need them."""
CLIENT_PREFIXES = ("AWS_", "BOTO", "PG", "PSQL", "MYSQL_", "LIBMYSQL_")
JUPYTER_PREFIXES = ("JUPYTER_", "JUPYTERLAB_", "JPY_", "IPYTHON", "MPLBACKEND")
"""Another Jupyter's variables could move our files, let others in, or hide plots."""
LOCALE_PREFIXES = ("LC_", "LANGUAGE")
UTF8_LOCALE = "en_US.UTF-8" if sys.platform == "darwin" else "C.UTF-8"
PROXIES = ("http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY")
LOOPBACK_HOSTS = ("127.0.0.1", "localhost")

MISSING_FILE = f"{os.devnull}/none"
"""A path that can't exist. libpq would warn that the null device itself is no plain file."""
NO_DOTFILES = "AURORA_LAB_NO_DOTFILES"
"""Set in kernels. MySQL's clients have no variable that turns their option files off, so their launcher reads this."""
PYTHON = (sys.executable, "-P")
"""Starts the lab's own Python code. With `-P`, no file in the working folder can take the place of a module."""


def is_dropped(name: str, audience: Audience) -> bool:
    """Whether the user's value of a variable is kept from an audience."""
    if is_aws_redirect(name) or name in DATABASE_REDIRECTS:
        return True
    if audience is Audience.PROGRAM:
        return False
    return name in SESSION_OPTIONS or (audience is Audience.NOTEBOOK and is_preference(name))


def is_aws_redirect(name: str) -> bool:
    return name in AWS_REDIRECTS or name.startswith(AWS_REDIRECT_PREFIXES)


def is_preference(name: str) -> bool:
    return name in PREFERENCES or name in PYTHON_OPTIONS or name.startswith(LOCALE_PREFIXES)


def notebook_settings(environ: Mapping[str, str]) -> dict[str, str]:
    """What makes a lesson's commands behave the same on every machine."""
    # zsh reads ~/.zshenv even for one command, and fish and tcsh have another syntax.
    shell = next(filter(os.path.exists, ("/bin/bash", "/usr/bin/bash")), "/bin/sh")
    return {
        **_without_dotfiles(environ),
        "LANG": UTF8_LOCALE,
        "SHELL": shell,
        # `mysql -h "$WRITER"` with an empty variable would connect to the user's own server.
        "MYSQL_UNIX_PORT": MISSING_FILE,
        NO_DOTFILES: "1",
    }


def for_jupyter(environ: Mapping[str, str]) -> dict[str, str]:
    """`environ` for a Jupyter server or a kernel that the lab starts: this part can't be changed once it runs."""
    dropped = (*JUPYTER_PREFIXES, *LOCALE_PREFIXES)
    kept = {name: value for name, value in _for_python(environ).items() if not name.startswith(dropped)}
    return {**kept, "LANG": UTF8_LOCALE}


def internal(environ: Mapping[str, str]) -> dict[str, str]:
    """`environ` for one of the lab's own processes, which names address and credentials in each call."""
    kept = {
        name: value for name, value in _for_python(environ).items() if not name.startswith(CLIENT_PREFIXES)
    }
    return {
        **kept,
        **_without_dotfiles(environ),
        **no_proxy_for_loopback(environ),
        "AWS_CONFIG_FILE": MISSING_FILE,
        "AWS_SHARED_CREDENTIALS_FILE": MISSING_FILE,
        "AWS_EC2_METADATA_DISABLED": "true",
    }


@contextmanager
def isolated() -> Iterator[None]:
    """Make this process an internal one for a while: libpq and botocore read the environment at each connection."""
    with using(internal(os.environ)):
        yield


@contextmanager
def using(environment: Mapping[str, str]) -> Iterator[None]:
    """Replace this process's environment for a while."""
    before = dict(os.environ)
    replace(os.environ, environment)
    try:
        yield
    finally:
        replace(os.environ, before)


def replace(environ: MutableMapping[str, str], environment: Mapping[str, str]) -> None:
    """Make `environ` equal to `environment`, without a moment in which other threads find it empty."""
    for name in set(environ) - set(environment):
        del environ[name]
    environ.update(environment)


def no_proxy_for_loopback(environ: Mapping[str, str]) -> dict[str, str]:
    """Exempts the region's address from the machine's proxy, which can't reach the region."""
    if not any(environ.get(name) for name in PROXIES):
        return {}
    before = (host.strip() for host in (environ.get("no_proxy") or environ.get("NO_PROXY", "")).split(","))
    hosts = ",".join(dict.fromkeys([*filter(None, before), *LOOPBACK_HOSTS]))
    return {"NO_PROXY": hosts, "no_proxy": hosts}


def _for_python(environ: Mapping[str, str]) -> dict[str, str]:
    kept = {name: value for name, value in environ.items() if name not in PYTHON_OPTIONS}
    # `PYTHONPATH=$PYTHONPATH:…` leaves an empty entry, which means the working folder, also with `-P`.
    folders = [
        folder for folder in kept.pop("PYTHONPATH", "").split(os.pathsep) if Path(folder).is_absolute()
    ]
    return {**kept, "PYTHONPATH": os.pathsep.join(folders)} if folders else kept


def _without_dotfiles(environ: Mapping[str, str]) -> dict[str, str]:
    settings = {
        "PSQLRC": MISSING_FILE,
        "PSQL_HISTORY": os.devnull,
        "PGSYSCONFDIR": MISSING_FILE,
        "PGPASSFILE": MISSING_FILE,
        "MYSQL_TEST_LOGIN_FILE": MISSING_FILE,  # ~/.mylogin.cnf, which is read even with --no-defaults
    }
    # Only where they are needed, since asyncpg reads these, too, and fails if the file is missing.
    libpq_folder = Path(environ.get("HOME", MISSING_FILE), ".postgresql")
    for name, file in (("PGSSLCRL", "root.crl"), ("PGSSLCERT", "postgresql.crt")):
        if os.path.exists(libpq_folder / file):  # noqa: PTH110 - pathlib raises for a folder that is closed
            settings[name] = MISSING_FILE
    return settings

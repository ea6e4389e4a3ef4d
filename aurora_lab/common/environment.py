"""Decides which of the user's settings reach the processes that the lab starts.

    process                                     gets                                       built by
    the region, the checker, the grader, and    no client settings and no dotfiles         `internal_environment`,
    commands that call a private region                                                    `isolated_environment`
    a kernel, and psql, mysql and aws in it     the region, and every client's defaults    `Audience.NOTEBOOK`
    a connected shell                           the region, and the user's preferences     `Audience.SHELL`
    the user's program, in a drill or a test    the region, and all its other settings     `Audience.PROGRAM`
    a credential helper for a real account      the environment from before the lab        `user_environment`

`emulator/client/environment.py` adds the region's address for an audience, and defines `user_environment`. Database
servers inherit nothing (`embedded.py`).

Where each tool takes settings from, and what the lab does with them:

    tool         variables                 the user's folders               the system's folders
    JupyterLab   dropped                   replaced by the home's           ignored (`ignore_system_folders`)
    IPython      dropped                   replaced by the home's           ignored
    libpq, psql  as the audience says      ignored, except in a shell       ignored, except in a shell
    uv, pip      only those that say where to download, and how to connect. `installer.py` overrides the rest of
                 uv.toml and pip.conf. The `uv run` that starts the lab is the user's, with all their settings.

A proxy is for downloads only: loopback is exempt, and JupyterLab's own code doesn't load it (`jupyter/server.py`).
Kernels that another front end starts have that front end's Jupyter and IPython settings.

The lists follow the documentation of libpq, psql, MySQL's clients, the AWS SDKs and CLI, Python, IPython and Jupyter.
A test fails if libpq or botocore reads a variable that isn't listed.
"""

import os
import sys
from collections.abc import Iterator, MutableMapping
from contextlib import contextmanager
from enum import Enum, auto
from pathlib import Path

from aurora_lab.common.python_path import find_conflicting_folders
from aurora_lab.common.type_aliases import Environment

AWS_REDIRECT_VARIABLES = (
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
"""Variables that select other credentials, another endpoint or another signature. Always dropped."""
AWS_REDIRECT_PREFIXES = ("AWS_ENDPOINT_URL_", "AWS_BEARER_TOKEN_")
"""Like AWS_REDIRECT_VARIABLES, for a single service."""
DATABASE_REDIRECT_VARIABLES = (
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
"""Variables that name another server or user, or require what the region doesn't offer. Always dropped."""
SESSION_OPTIONS = ("PGOPTIONS", "PGTARGETSESSIONATTRS", "PGLOADBALANCEHOSTS")
"""Variables that the user set for some other database. They are dropped for every audience but PROGRAM."""
PREFERENCE_VARIABLES = (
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
    # Startup files for the shell of `!` and `%%bash`, which could set all of the above again.
    "BASH_ENV",
    "ENV",
)
"""Variables that change output or timeouts. Shells and programs keep them, but lessons need the defaults."""
PYTHON_OPTIONS = (
    "PYTHONASYNCIODEBUG",
    "PYTHONBREAKPOINT",
    "PYTHONDEVMODE",
    "PYTHONINSPECT",
    "PYTHONIOENCODING",
    "PYTHONOPTIMIZE",
    "PYTHONPROFILEIMPORTTIME",
    "PYTHONSAFEPATH",
    "PYTHONSTARTUP",
    "PYTHONTRACEMALLOC",
    "PYTHONVERBOSE",
    "PYTHONWARNDEFAULTENCODING",
    "PYTHONWARNINGS",
    "PYTHON_LAZY_IMPORTS",
)
"""Variables that change Python's behavior. `without_other_python` deals with those that name paths."""
CLIENT_PREFIXES = ("AWS_", "BOTO", "PG", "PSQL", "MYSQL_", "LIBMYSQL_")
JUPYTER_PREFIXES = (
    "JUPYTER_",
    "JUPYTERLAB_",
    "JPY_",
    "IPYTHON",
    "MPLBACKEND",
    "TRAITLETS_",
    "NBFORMAT_",
    "ANYWIDGET_",
)
"""Variables from another Jupyter setup, which could relocate our files, open access to others, or hide plots."""
INSTALLER_PREFIXES = ("UV_", "PIP_")
DOWNLOAD_SETTING_WORDS = (
    "INDEX LINKS OFFLINE CONFIG PROXY HTTP TIMEOUT CERT CERTS TLS SSL HOST KEYRING CREDENTIALS PREVIEW"
)
"""A variable of uv or pip with one of these words says where to download, or how to connect and log in."""
LOCALE_PREFIXES = ("LC_", "LANGUAGE")
UTF8_LOCALE = "en_US.UTF-8" if sys.platform == "darwin" else "C.UTF-8"
PROXY_VARIABLES = ("http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY")
CA_VARIABLES = ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "PIP_CERT", "CONDA_SSL_VERIFY")
"""Each may name a company's certificate authority."""
LOOPBACK_HOSTS = ("127.0.0.1", "localhost")

MISSING_FILE = f"{os.devnull}/none"
"""A path that can't exist. With the null device itself, libpq would warn that it isn't a plain file."""
NO_DOTFILES_VARIABLE = "AURORA_LAB_NO_DOTFILES"
"""Makes the lab's launcher skip MySQL's option files in kernels. MySQL's clients have no variable for that."""
PYTHON_COMMAND = (sys.executable, "-P")
"""Runs the lab's Python code. With `-P`, no file in the working folder can shadow a module."""


class Audience(Enum):
    """The kind of process that gets an environment pointing to the region."""

    NOTEBOOK = auto()
    SHELL = auto()
    PROGRAM = auto()


def is_variable_dropped(name: str, audience: Audience) -> bool:
    """Whether the user's value of a variable is withheld from an audience."""
    if is_aws_redirect(name) or name in DATABASE_REDIRECT_VARIABLES:
        return True
    if audience is Audience.PROGRAM:
        return False
    return name in SESSION_OPTIONS or (audience is Audience.NOTEBOOK and is_preference_variable(name))


def is_aws_redirect(name: str) -> bool:
    return name in AWS_REDIRECT_VARIABLES or name.startswith(AWS_REDIRECT_PREFIXES)


def is_preference_variable(name: str) -> bool:
    return name in PREFERENCE_VARIABLES or name in PYTHON_OPTIONS or name.startswith(LOCALE_PREFIXES)


def notebook_variables(environ: Environment) -> dict[str, str]:
    """Return the variables that make a lesson's commands behave the same on every machine."""
    # zsh reads ~/.zshenv even for one command, and fish and tcsh have another syntax.
    shell = next(filter(os.path.exists, ("/bin/bash", "/usr/bin/bash")), "/bin/sh")
    return {
        **_dotfile_overrides(environ),
        "LANG": UTF8_LOCALE,
        "SHELL": shell,
        # `mysql -h "$WRITER"` with an empty variable would connect to the user's own server.
        "MYSQL_UNIX_PORT": MISSING_FILE,
        NO_DOTFILES_VARIABLE: "1",
    }


def jupyter_environment(environ: Environment) -> dict[str, str]:
    """Return the environment for a Jupyter server or kernel, with the settings that are fixed at startup."""
    variables = _without_options(environ, (*JUPYTER_PREFIXES, *LOCALE_PREFIXES))
    return {**variables, "LANG": UTF8_LOCALE}


def ignore_system_folders(*search_paths: list[str]) -> None:
    """Empty Jupyter's or IPython's lists of folders such as /etc/jupyter, for which they have no variable.

    A folder stays if the lab is installed there, as it is without a virtual environment.
    """
    for folders in search_paths:
        folders[:] = [folder for folder in folders if Path(folder).is_relative_to(sys.prefix)]


def download_environment(environ: Environment) -> dict[str, str]:
    """Return the environment for a download, without the settings that say what uv or pip may install, and where."""
    return {
        name: value
        for name, value in without_other_python(environ).items()
        if not name.startswith(INSTALLER_PREFIXES)
        or set(name.split("_")) & set(DOWNLOAD_SETTING_WORDS.split())
    }


def internal_environment(environ: Environment) -> dict[str, str]:
    """Return the environment for an internal process, which passes its endpoint and credentials explicitly."""
    return {
        **_without_options(environ, CLIENT_PREFIXES),
        **_dotfile_overrides(environ),
        **no_proxy_for_loopback(environ),
        "AWS_CONFIG_FILE": MISSING_FILE,
        "AWS_SHARED_CREDENTIALS_FILE": MISSING_FILE,
        "AWS_EC2_METADATA_DISABLED": "true",
    }


@contextmanager
def isolated_environment() -> Iterator[None]:
    """Use the internal environment during the block. libpq and botocore read it at each connection."""
    with use_environment(internal_environment(os.environ)):
        yield


@contextmanager
def use_environment(environment: Environment) -> Iterator[None]:
    """Replace this process's environment during the block."""
    saved = dict(os.environ)
    replace_environment(os.environ, environment)
    try:
        yield
    finally:
        replace_environment(os.environ, saved)


def replace_environment(environ: MutableMapping[str, str], environment: Environment) -> None:
    """Make `environ` equal to `environment` in place, so that other threads never see it empty."""
    for name in set(environ) - set(environment):
        del environ[name]
    environ.update(environment)


def no_proxy_for_loopback(environ: Environment) -> dict[str, str]:
    """Return the variables that exempt loopback from the machine's proxy, which can't reach the region."""
    if not any(environ.get(name) for name in PROXY_VARIABLES):
        return {}
    exempt_hosts = (
        host.strip() for host in (environ.get("no_proxy") or environ.get("NO_PROXY", "")).split(",")
    )
    hosts = ",".join(dict.fromkeys([*filter(None, exempt_hosts), *LOOPBACK_HOSTS]))
    if hosts.startswith("*,"):  # Most clients understand "every host" only if it stands alone.
        hosts = "*"
    return {"NO_PROXY": hosts, "no_proxy": hosts}


def _without_options(environ: Environment, prefixes: tuple[str, ...]) -> dict[str, str]:
    """Return the environment without Python's options and without the variables that have one of the prefixes."""
    return {
        name: value
        for name, value in without_other_python(environ).items()
        if name not in PYTHON_OPTIONS and not name.startswith(prefixes)
    }


def without_other_python(environ: Environment) -> dict[str, str]:
    """Return the environment without the paths that would give the lab's Python the modules of another."""
    variables = dict(environ)
    if sys.prefix != sys.base_prefix:  # a virtual environment knows its standard library
        variables.pop("PYTHONHOME", None)
    python_path = variables.pop("PYTHONPATH", "")
    conflicting = find_conflicting_folders(python_path)
    # `PYTHONPATH=$PYTHONPATH:…` can leave an empty entry, which adds the working folder to the path even with `-P`.
    folders = [
        folder
        for folder in python_path.split(os.pathsep)
        if Path(folder).is_absolute() and os.path.normpath(folder) not in conflicting
    ]
    return {**variables, "PYTHONPATH": os.pathsep.join(folders)} if folders else variables


def _dotfile_overrides(environ: Environment) -> dict[str, str]:
    settings = {
        "PSQLRC": MISSING_FILE,
        "PSQL_HISTORY": os.devnull,
        "PGSYSCONFDIR": MISSING_FILE,
        "PGPASSFILE": MISSING_FILE,
        "MYSQL_TEST_LOGIN_FILE": MISSING_FILE,  # ~/.mylogin.cnf, which is read even with --no-defaults
    }
    # Set these only if the dotfile exists, because asyncpg reads them too and fails on a missing file.
    libpq_folder = Path(environ.get("HOME", MISSING_FILE), ".postgresql")
    for name, file in (("PGSSLCRL", "root.crl"), ("PGSSLCERT", "postgresql.crt")):
        if os.path.exists(libpq_folder / file):  # noqa: PTH110 - pathlib raises for an inaccessible folder
            settings[name] = MISSING_FILE
    return settings

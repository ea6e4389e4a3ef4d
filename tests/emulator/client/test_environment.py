"""Tests the environments of kernels, and which of the user's variables each kind of process keeps."""

import os

import pytest

from aurora_lab.common.environment import MISSING_FILE, Audience, jupyter_environment
from aurora_lab.common.home import DUMMY_KEY, Home, RegionInfo
from aurora_lab.emulator.client import environment

INFO = RegionInfo(1, 8000, "127.0.0.2", 5499, "token", "eu-west-1", "embedded")
SECRETS = """AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN AWS_SECURITY_TOKEN AWS_BEARER_TOKEN_BEDROCK
    AWS_CONTAINER_AUTHORIZATION_TOKEN"""


@pytest.mark.parametrize("name", SECRETS.split())
def test_no_secret_is_left_anywhere_in_a_kernels_environment(tmp_path, name):
    environ = {name: "hunter2"}
    for change in (
        environment.offline_change(environ),
        environment.activation_change(Home(tmp_path), INFO, None, environ, False, audience=Audience.NOTEBOOK),
    ):
        assert "hunter2" not in str(change.apply(environ))


@pytest.mark.parametrize("own", [{}, {"AURORA_LAB_HOME": "mine"}])
def test_kernel_without_a_region_fails_at_once_and_can_be_restored(own):
    before = {"PATH": "bin", "AWS_PROFILE": "work", "PGTZ": "UTC", "http_proxy": "proxy", **own}
    after = environment.offline_change(before).apply(before)
    expected = {
        "AWS_ENDPOINT_URL": "http://127.0.0.1:1/run-the-first-cell-of-the-lesson",
        "AWS_ACCESS_KEY_ID": DUMMY_KEY,
        "AWS_MAX_ATTEMPTS": "1",
        "AWS_PROFILE": None,
        "AWS_S3_DISABLE_MULTIREGION_ACCESS_POINTS": "true",
        "AWS_DISABLE_HOST_PREFIX_INJECTION": "true",
        "AURORA_LAB_HOME": own.get("AURORA_LAB_HOME"),
        "PGHOSTADDR": "127.0.0.1",
        "PGPORT": "1",
        "PGTZ": None,
        "no_proxy": "127.0.0.1,localhost",
    }
    assert {name: after.get(name) for name in expected} == expected
    stubs, *rest = after["PATH"].split(os.pathsep)
    assert (os.access(f"{stubs}/aws", os.X_OK), rest) == (True, ["bin"])
    assert environment.user_environment(after) == before


def test_connected_kernel_keeps_its_login_but_not_its_preferences(tmp_path):
    dropped = {"PGOPTIONS": "-c x=1", "AWS_PROFILE": "work", "AWS_DEFAULT_OUTPUT": "text", "LC_ALL": "de_DE"}
    shell = environment.activation_change(Home(tmp_path), INFO, None, {"PATH": "bin"}).apply({"PATH": "bin"})
    shell |= {**dropped, "PGUSER": "ann"}
    kernel = environment.notebook_change(shell).apply(shell)
    assert shell.keys() - kernel.keys() == dropped.keys()
    ignored = ("PSQLRC", "PGSYSCONFDIR", "PGPASSFILE", "MYSQL_TEST_LOGIN_FILE", "MYSQL_UNIX_PORT")
    assert [kernel[name] for name in ignored] == [MISSING_FILE] * len(ignored)
    assert (kernel["PSQL_HISTORY"], kernel["AURORA_LAB_NO_DOTFILES"]) == (os.devnull, "1")
    assert os.access(kernel["SHELL"], os.X_OK)
    assert kernel["LANG"].endswith(".UTF-8")
    assert environment.user_environment(kernel) == {"PATH": "bin", "PGUSER": "ann", **dropped}


@pytest.mark.parametrize(
    ("key", "url", "is_connected"),
    [
        (DUMMY_KEY, INFO.url, True),
        ("real", INFO.url, False),
        (DUMMY_KEY, "//rds.invalid", False),
        (DUMMY_KEY, None, False),
    ],
)
def test_connection_needs_the_labs_key_and_a_local_endpoint(key, url, is_connected):
    environ = {"AWS_ACCESS_KEY_ID": key, **({"AWS_ENDPOINT_URL": url} if url else {})}
    assert environment.is_connected_to_region(environ) is is_connected


def test_jupyter_starts_without_another_setup_or_pythons_debugging_options():
    names = """JUPYTER_PATH JUPYTERLAB_DIR JPY_API_TOKEN IPYTHONDIR MPLBACKEND LC_ALL LANGUAGE PYTHONASYNCIODEBUG
        PYTHONBREAKPOINT PYTHONDEVMODE PYTHONINSPECT PYTHONIOENCODING PYTHONOPTIMIZE PYTHONPROFILEIMPORTTIME
        PYTHONSTARTUP PYTHONTRACEMALLOC PYTHONVERBOSE PYTHONWARNDEFAULTENCODING PYTHONWARNINGS"""
    variables = jupyter_environment(
        {**dict.fromkeys(names.split(), "1"), "PYTHONPATH": ":/a:b:/c", "PGUSER": "ann"}
    )
    assert variables.pop("LANG").endswith(".UTF-8")
    assert variables == {"PYTHONPATH": "/a:/c", "PGUSER": "ann"}

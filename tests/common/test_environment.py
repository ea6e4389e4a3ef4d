"""Tests which of the user's environment variables reach notebooks and internal processes."""

import os
import re
import sys
from pathlib import Path

import psycopg.pq
from botocore.configprovider import BOTOCORE_DEFAUT_SESSION_VARIABLES

from aurora_lab.common import environment
from aurora_lab.common.environment import (
    Audience,
    download_environment,
    ignore_system_folders,
    internal_environment,
    is_variable_dropped,
    isolated_environment,
    no_proxy_for_loopback,
    notebook_variables,
)
from aurora_lab.common.home import Home
from aurora_lab.emulator.client.environment import AWS_ISOLATION_SETTINGS, UNREACHABLE_REGION

HARMLESS = {
    "PGPASSWORD": "each lesson sets its own, and a script may have set it before it imports the lab",
    "AWS_CA_BUNDLE": "the lab speaks HTTP, and a real account may need it",
    "BOTOCORE_TCP_KEEPALIVE": "changes no result",
    "BOTOCORE_TCP_KEEPALIVE_COUNT": "changes no result",
    "BOTOCORE_TCP_KEEPALIVE_IDLE": "changes no result",
    "BOTOCORE_TCP_KEEPALIVE_INTERVAL": "changes no result",
    "AWS_SDK_UA_APP_ID": "changes no result",
    "AWS_STS_REGIONAL_ENDPOINTS": "AWS_ENDPOINT_URL overrides it",
    "AWS_ACCOUNT_ID_ENDPOINT_MODE": "AWS_ENDPOINT_URL overrides it",
    "AWS_REQUEST_CHECKSUM_CALCULATION": "the lab's S3 works with either value",
    "AWS_RESPONSE_CHECKSUM_VALIDATION": "the lab's S3 works with either value",
}
DISABLED_FEATURE_VARIABLES = re.compile("AWS_(EC2_METADATA|METADATA_SERVICE|IMDS|CSM|S3)_.*")


def test_every_libpq_and_botocore_variable_is_replaced_dropped_or_harmless() -> None:
    names = {option.envvar.decode() for option in psycopg.pq.Conninfo.get_defaults() if option.envvar}
    for _, variables, _, _ in BOTOCORE_DEFAUT_SESSION_VARIABLES.values():
        names |= {variables} if isinstance(variables, str) else set(variables or ())
    replaced = {
        *Home(Path("/home")).environment(UNREACHABLE_REGION),
        *AWS_ISOLATION_SETTINGS,
        *notebook_variables({}),
    }
    inherited = {name for name in names - replaced if not is_variable_dropped(name, Audience.NOTEBOOK)}
    assert {name for name in inherited if not DISABLED_FEATURE_VARIABLES.fullmatch(name)} <= set(HARMLESS)


def test_internal_environment_drops_aws_and_database_client_variables() -> None:
    user_variables = dict.fromkeys(
        ("AWS_PROFILE", "AWS_OF_NEXT_YEAR", "PGOPTIONS", "MYSQL_PWD", "PYTHONWARNINGS"), "x"
    )
    result = internal_environment(
        {**user_variables, "UV_INDEX": "mirror", "PYTHONPATH": ":src:/opt/lib", "https_proxy": "proxy"}
    )
    assert not set(user_variables) & set(result)
    assert (result["UV_INDEX"], result["PYTHONPATH"]) == ("mirror", "/opt/lib")
    assert result["NO_PROXY"] == "127.0.0.1,localhost"


def test_isolated_environment_hides_variables_and_restores_them_on_exit(monkeypatch) -> None:
    monkeypatch.setenv("AWS_PROFILE", "work")
    before = dict(os.environ)
    with isolated_environment():
        assert "AWS_PROFILE" not in os.environ
    assert dict(os.environ) == before


def test_pgsslcrl_is_overridden_only_if_user_has_revocation_list(tmp_path: Path) -> None:
    assert "PGSSLCRL" not in notebook_variables({"HOME": str(tmp_path)})
    (tmp_path / ".postgresql").mkdir()
    (tmp_path / ".postgresql" / "root.crl").touch()
    assert notebook_variables({"HOME": str(tmp_path)})["PGSSLCRL"] == environment.MISSING_FILE


def test_download_keeps_only_the_installers_settings_for_where_and_how_to_connect():
    kept = [
        "UV",
        "UV_INDEX_CORP_PASSWORD",
        "UV_SYSTEM_CERTS",
        "UV_CONFIG_FILE",
        "PIP_TRUSTED_HOST",
        "HTTPS_PROXY",
    ]
    dropped = ["UV_NO_BINARY", "UV_EXCLUDE_NEWER", "UV_PYTHON", "PIP_PREFIX", "PIP_CONSTRAINT"]
    assert list(download_environment(dict.fromkeys(kept + dropped, "1"))) == kept


def test_exempting_every_host_from_the_proxy_stays_so():
    assert no_proxy_for_loopback({"HTTPS_PROXY": "proxy:1", "NO_PROXY": "*"}) == {
        "NO_PROXY": "*",
        "no_proxy": "*",
    }


def test_system_folder_stays_only_if_the_lab_is_installed_there(monkeypatch):
    monkeypatch.setattr(sys, "prefix", "/usr/local")
    folders = ["/usr/local/etc/jupyter", "/etc/jupyter", "/usr/share/jupyter"]
    ignore_system_folders(folders)
    assert folders == ["/usr/local/etc/jupyter"]

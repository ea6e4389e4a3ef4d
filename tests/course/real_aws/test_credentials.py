"""Tests that credentials for a real account come from the user's environment, not from the lab's."""

import hashlib
import json
import os
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import boto3
import pytest
from botocore.awsrequest import AWSPreparedRequest, AWSResponse

from aurora_lab.common.environment import Audience
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.course.real_aws.errors import CredentialsError
from aurora_lab.course.real_aws.session import PRICE_REGION, open_aws_session, session_profile
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import lab_bin_folders
from support.course.aws_environment import patch_plain_shell

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures("no_network")]

START_URL = "https://example.awsapps.com/start"
CONFIG = f"""
[profile helper]
credential_process = my-helper
[profile recipe]
credential_process = aws configure export-credentials --profile signin --format process
[profile role]
role_arn = arn:aws:iam::123456789012:role/first
source_profile = helper
[profile second-role]
role_arn = arn:aws:iam::123456789012:role/second
source_profile = role
[profile from-environment]
role_arn = arn:aws:iam::123456789012:role/first
credential_source = Environment
[profile missing]
credential_process = no-such-helper
[profile chatty]
credential_process = echo SECRET
[profile sso]
sso_start_url = {START_URL}
sso_region = us-east-1
sso_account_id = 123456789012
sso_role_name = learner
"""
HELPER = f"""#!{sys.executable}
import datetime, json, os, sys
if "--version" in sys.argv:
    sys.exit(print("aws-cli/2.36.0"))
with open(os.path.expanduser("~/helper-runs"), "a") as runs:
    print(json.dumps(dict(os.environ)), file=runs)
soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=5)
print(json.dumps(dict(Version=1, AccessKeyId="HELPERKEY", SecretAccessKey="s", Expiration=soon.isoformat())))
"""
"""A credential process whose keys expire so soon that each use refreshes them."""
ASSUME_ROLE_RESPONSE = b"""<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>ROLEKEY</AccessKeyId>
<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>
</Credentials></AssumeRoleResult></AssumeRoleResponse>"""
SSO_KEYS = {"accessKeyId": "SSOKEY", "secretAccessKey": "s", "sessionToken": "t", "expiration": 4102444800000}

Connect = Callable[[Audience], None]


@pytest.fixture(autouse=True)
def user_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """The environment of a user with an AWS config file elsewhere, and with helpers on the PATH."""
    patch_plain_shell(monkeypatch, tmp_path)
    (tmp_path / "bin").mkdir()
    for name in ("my-helper", "aws"):
        (tmp_path / "bin" / name).write_text(HELPER)
        (tmp_path / "bin" / name).chmod(0o755)
    (tmp_path / "company.ini").write_text(CONFIG)
    monkeypatch.delenv("UV", raising=False)
    monkeypatch.setenv("PATH", os.pathsep.join([str(tmp_path / "bin"), "/usr/bin", "/bin"]))
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "company.ini"))
    monkeypatch.setenv("AWS_PROFILE", "helper")
    return dict(os.environ)


@pytest.fixture
def connect(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Connect:
    def to_lab(audience: Audience) -> None:
        info = RegionInfo(1, 9, "127.0.0.1", 5432, "", "us-west-2", "embedded")
        change = activation_change(
            Home(tmp_path / "lab"), info, None, os.environ, audience is Audience.SHELL, audience=audience
        )
        for name in change.unset:
            monkeypatch.delenv(name)
        for name, value in change.values.items():
            monkeypatch.setenv(name, value)

    return to_lab


@pytest.fixture
def sent_requests(monkeypatch: pytest.MonkeyPatch) -> list[AWSPreparedRequest]:
    """The requests that botocore would send. They are answered in this process, as STS and SSO would."""
    requests: list[AWSPreparedRequest] = []

    def send(_self: object, request: AWSPreparedRequest) -> AWSResponse:
        requests.append(request)
        body = (
            json.dumps({"roleCredentials": SSO_KEYS}).encode()
            if "sso" in request.url
            else ASSUME_ROLE_RESPONSE
        )
        return AWSResponse(request.url, 200, {}, SimpleNamespace(stream=lambda: [body]))

    monkeypatch.setattr("botocore.httpsession.URLLib3Session.send", send)
    return requests


def access_key(session: boto3.Session) -> str:
    return str(session.get_credentials().get_frozen_credentials().access_key)


def signing_key(request: Any) -> str:
    return str(request.headers["Authorization"].decode().partition("Credential=")[2].partition("/")[0])


def helper_runs(home: Path) -> list[dict[str, str]]:
    return [json.loads(line) for line in (home / "helper-runs").read_text().splitlines()]


def client_settings(environ: dict[str, str]) -> dict[str, str]:
    return {name: value for name, value in environ.items() if name.startswith(("AWS_", "PATH", "PG"))}


@pytest.mark.parametrize("audience", [Audience.NOTEBOOK, Audience.SHELL])
@pytest.mark.parametrize("profile", ["helper", "recipe"])
def test_credential_process_runs_in_user_environment(
    profile: str, audience: Audience, user_environment: dict[str, str], connect: Connect, tmp_path: Path
) -> None:
    connect(audience)
    lab_environment = dict(os.environ)
    assert access_key(open_aws_session(profile, PRICE_REGION)) == "HELPERKEY"
    first_run, refreshed, *_ = helper_runs(tmp_path)
    assert client_settings(first_run) == client_settings(refreshed) == client_settings(user_environment)
    assert dict(os.environ) == lab_environment


def test_role_chain_resolves_through_credential_process(
    user_environment: dict[str, str],
    connect: Connect,
    sent_requests: list[AWSPreparedRequest],
    tmp_path: Path,
) -> None:
    connect(Audience.NOTEBOOK)
    assert access_key(open_aws_session("second-role", PRICE_REGION)) == "ROLEKEY"
    assert [signing_key(request) for request in sent_requests] == ["HELPERKEY", "ROLEKEY"]
    assert {request.url for request in sent_requests} == {"https://sts.us-east-1.amazonaws.com/"}
    assert all(client_settings(run) == client_settings(user_environment) for run in helper_runs(tmp_path))


@pytest.mark.parametrize("uv", [True, False], ids=["uv run", "activated"])
def test_credential_process_skips_lab_aws_cli_under_uv_run(
    uv: bool, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("PATH", lab_bin_folders()[0], prepend=os.pathsep)
    if uv:
        monkeypatch.setenv("UV", "uv")
    assert access_key(open_aws_session("recipe", PRICE_REGION)) == "HELPERKEY"
    assert helper_runs(tmp_path)[0]["PATH"].startswith(str(tmp_path / "bin") if uv else lab_bin_folders()[0])


def test_activated_shell_keeps_user_profile(connect: Connect) -> None:
    connect(Audience.SHELL)
    assert session_profile(open_aws_session(None, PRICE_REGION)) == "helper"


def test_role_with_environment_source_never_uses_lab_keys(
    connect: Connect, sent_requests: list[AWSPreparedRequest], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "USERSKEY")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "s")
    connect(Audience.SHELL)
    assert access_key(open_aws_session("from-environment", PRICE_REGION)) == "ROLEKEY"
    connect(Audience.NOTEBOOK)
    with pytest.raises(CredentialsError, match="give the profile a `source_profile`"):
        open_aws_session("from-environment", PRICE_REGION)
    assert [signing_key(request) for request in sent_requests] == ["USERSKEY"]


def test_sso_profile_uses_cached_token_and_aws_endpoint(
    connect: Connect, sent_requests: list[AWSPreparedRequest], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # botocore computes the cache's path when it is imported, so changing HOME doesn't move it.
    monkeypatch.setattr("botocore.credentials.SSOProvider._SSO_TOKEN_CACHE_DIR", str(tmp_path))
    token = {"accessToken": "TOKEN", "expiresAt": "2100-01-01T00:00:00Z"}
    (tmp_path / f"{hashlib.sha1(START_URL.encode()).hexdigest()}.json").write_text(json.dumps(token))
    connect(Audience.NOTEBOOK)
    assert access_key(open_aws_session("sso", PRICE_REGION)) == "SSOKEY"
    assert [request.url.split("/")[2] for request in sent_requests] == ["portal.sso.us-east-1.amazonaws.com"]


@pytest.mark.parametrize(
    ("profile", "message"),
    [("missing", "could not be started: no-such-helper"), ("chatty", "printed no JSON")],
)
def test_broken_credential_process_raises_error_without_its_output(profile: str, message: str) -> None:
    with pytest.raises(
        CredentialsError, match=f"credential_process of the profile '{profile}' {message}"
    ) as raised:
        open_aws_session(profile, PRICE_REGION)
    assert "SECRET" not in str(raised.value)

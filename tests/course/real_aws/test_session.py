"""Tests that a session on a real account ignores the lab's settings, and that its errors are one line."""

import os
import re
import select
import socket
from collections.abc import Iterator
from pathlib import Path

import boto3
import pytest
from botocore import exceptions
from botocore.exceptions import BotoCoreError, ClientError
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.cli.region import aws as commands
from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from aurora_lab.course.real_aws.api import RealAws, emulated_account
from aurora_lab.course.real_aws.errors import CredentialsError, RealAwsError, to_real_aws_error
from aurora_lab.course.real_aws.session import PRICE_REGION, open_aws_session
from aurora_lab.emulator.client.environment import activation_change
from support.course.aws_environment import (
    DEAD_ENDPOINT_URL,
    REAL_KEY,
    patch_lab_shell,
    patch_plain_shell,
    write_profiles,
)
from support.fakes.aws import aws_error
from support.fakes.script import patch_imports
from support.network_guard import block_network

AWS_DOMAIN = "amazonaws.com"


@pytest.fixture(autouse=True)
def blocked_hosts() -> Iterator[list[str]]:
    """The hosts on other machines that the test tried to reach. All such attempts are blocked."""
    with block_network() as hosts:
        yield hosts


@pytest.fixture
def profiles(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    patch_lab_shell(monkeypatch, tmp_path)
    return write_profiles(tmp_path / "mine")


def test_network_guard_blocks_and_records_remote_hosts(monkeypatch: pytest.MonkeyPatch) -> None:
    for owner, name in ((socket, "getaddrinfo"), (socket.socket, "connect")):
        monkeypatch.setattr(owner, name, lambda *_: pytest.fail("the guard has let a call through"))
    with block_network() as blocked_hosts:
        with pytest.raises(OSError, match="blocks access"):
            socket.create_connection((f"rds.us-east-1.{AWS_DOMAIN}", 443), timeout=1)
        with pytest.raises(OSError, match="blocks access"), socket.socket() as plain:
            plain.connect(("192.0.2.1", 443))
    assert blocked_hosts == [f"rds.us-east-1.{AWS_DOMAIN}", "192.0.2.1"]


def test_real_session_ignores_lab_endpoint_and_lab_keys(profiles: str, blocked_hosts: list[str]) -> None:
    account = RealAws(open_aws_session("mine", "us-east-1", profiles))
    assert account.rds.meta.endpoint_url == f"https://rds.us-east-1.{AWS_DOMAIN}"
    assert account.rds._get_credentials().access_key == REAL_KEY
    with pytest.raises(RealAwsError, match="AWS could not be reached"):
        account.get_caller_identity()
    assert set(blocked_hosts) == {f"sts.us-east-1.{AWS_DOMAIN}"}, (
        "the call goes to AWS, not to the endpoint URL of the lab or of the profile"
    )


def test_role_is_assumed_at_aws_sts_not_at_lab(profiles: str, blocked_hosts: list[str]) -> None:
    account = RealAws(open_aws_session("role", "us-east-1", profiles))
    with pytest.raises(RealAwsError, match="AWS could not be reached"):
        account.get_caller_identity()
    assert blocked_hosts
    assert all(host.startswith("sts.") and host.endswith(AWS_DOMAIN) for host in blocked_hosts)


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("bare", r"no AWS credentials for the profile 'bare'.*aws configure"),
        ("unknown", r"unknown.*could not be found: there are 'bare', 'dummy', 'mine', 'role'"),
        ("dummy", "the lab's dummy keys"),
        (None, r"default.*could not be found"),
    ],
)
def test_unusable_profile_raises_credentials_error(
    profiles: str, name: str | None, message: str, blocked_hosts: list[str]
) -> None:
    with pytest.raises(CredentialsError, match=message):
        open_aws_session(name, "us-east-1", profiles)
    assert blocked_hosts == []


def test_aws_login_profile_without_crt_names_missing_package(
    profiles: str, blocked_hosts: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("botocore.credentials.EC", None, raising=False)
    with Path(profiles, "config").open("a") as config:
        config.write("[profile signed-in]\nlogin_session = arn:aws:iam::123456789012:user/ada\n")
    with pytest.raises(CredentialsError, match=r"botocore\[crt\]"):
        open_aws_session("signed-in", "us-east-1", profiles)
    assert blocked_hosts == []


def test_plain_shell_uses_keys_from_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", REAL_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "real")
    credentials = open_aws_session(None, "us-east-1").get_credentials()
    assert credentials.access_key == REAL_KEY


def test_container_and_instance_credentials_are_never_requested(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, blocked_hosts: list[str]
) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/"
        monkeypatch.setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", url)
        monkeypatch.setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", url)
        monkeypatch.delenv("AWS_EC2_METADATA_DISABLED")
        with pytest.raises(CredentialsError, match="no AWS credentials for this shell"):
            open_aws_session(None, "us-east-1")
        assert select.select([listener], [], [], 0)[0] == []
    assert blocked_hosts == []


@pytest.mark.parametrize(
    ("key", "secret", "url"),
    [
        (DUMMY_KEY, DUMMY_SECRET, None),
        (DUMMY_KEY, DUMMY_SECRET, "http://192.0.2.1:9"),
        (DUMMY_KEY, DUMMY_SECRET, f"https://rds.us-east-1.{AWS_DOMAIN}"),
        (REAL_KEY, "real", DEAD_ENDPOINT_URL),
    ],
)
def test_dummy_keys_are_refused_for_aws_and_real_keys_for_lab(key: str, secret: str, url: str | None) -> None:
    session = boto3.Session(key, secret, region_name="us-east-1")
    with pytest.raises(RealAwsError, match="not sent to"):
        RealAws(session, url)


def test_emulated_account_uses_dummy_keys_despite_real_ones_in_environment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", REAL_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "real")
    account = emulated_account(RegionInfo(1, 9, "127.0.0.1", 5432, "", "us-west-2", "embedded"))
    assert account.rds.meta.endpoint_url == DEAD_ENDPOINT_URL
    assert account.rds._get_credentials().access_key == DUMMY_KEY


@pytest.mark.extended
@pytest.mark.parametrize(
    ("profile", "variables", "expected"),
    [
        ("mine", {}, "eu-west-1"),
        ("mine", {"AWS_REGION": "eu-north-1"}, "eu-west-1"),
        (None, {"AWS_PROFILE": "mine"}, "eu-west-1"),
        (None, {"AWS_PROFILE": "mine", "AWS_REGION": "eu-north-1"}, "eu-north-1"),
        ("role", {"AWS_DEFAULT_REGION": "eu-north-1"}, "eu-north-1"),
        ("role", {}, "us-east-1"),
    ],
)
@pytest.mark.parametrize("in_lab_shell", [False, True])
def test_default_region_is_the_users_own(
    monkeypatch, tmp_path, *, profile, variables, expected, in_lab_shell
):
    patch_plain_shell(monkeypatch, tmp_path)
    write_profiles(tmp_path / ".aws")
    if in_lab_shell:
        info = RegionInfo(1, 9, "127.0.0.1", 5432, "", "us-west-2", "embedded")
        environ = {**os.environ, **variables}
        variables = activation_change(Home(tmp_path / "lab"), info, None, environ).apply(environ)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert open_aws_session(profile).region_name == expected


@pytest.mark.parametrize(
    ("region", "message"),
    [("us-east1", "did you mean 'us-east-1'"), ("atlantis", "try 'us-east-1'")],
)
def test_invalid_region_name_raises_error_with_suggestion(profiles: str, region: str, message: str) -> None:
    with pytest.raises(RealAwsError, match=message):
        open_aws_session("mine", region, profiles)


@pytest.mark.parametrize(
    ("options", "regions"),
    [((), None), (("--region", "eu-west-1"), ("eu-west-1",)), (("--region", PRICE_REGION), (PRICE_REGION,))],
)
def test_region_option_limits_aws_check_to_that_region(
    options: tuple[str, ...], regions: object, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    write_profiles(tmp_path / ".aws")
    requested_regions: list[object] = []

    def stub_real_aws(_session: object, **settings: object) -> None:
        requested_regions.append(settings["regions"])
        raise RealAwsError("That is enough.")

    patch_imports(monkeypatch, commands, RealAws=stub_real_aws)
    assert CliRunner().invoke(main, ["aws", "check", "--profile", "mine", *options]).exit_code == 1
    assert requested_regions == [regions]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("error", "error_class", "message"),
    [
        (aws_error("ExpiredToken"), CredentialsError, r"expired \(ExpiredToken\): sign in again"),
        (aws_error("InvalidClientTokenId"), CredentialsError, "does not accept these credentials"),
        (
            aws_error("AccessDenied", message="User x is\n not.", operation="DescribeDBClusters"),
            RealAwsError,
            "isn't allowed to call DescribeDBClusters.*User x is not",
        ),
        (
            aws_error("Throttling", operation="DescribeDBClusters"),
            RealAwsError,
            r"AWS refused DescribeDBClusters \(Throttling\): No\.",
        ),
        (exceptions.ProfileNotFound(profile="x"), CredentialsError, "could not be found"),
        (
            exceptions.SSOTokenLoadError(error_msg="old"),
            CredentialsError,
            "expired.*version 2 of the AWS CLI",
        ),
        (exceptions.UnauthorizedSSOTokenError(), CredentialsError, "expired.*version 2 of the AWS CLI"),
        (exceptions.LoginRefreshRequired(), CredentialsError, "expired.*version 2 of the AWS CLI"),
        (exceptions.MissingDependencyException(msg="crt"), CredentialsError, r"install.*'botocore\[crt\]'"),
        (exceptions.RefreshWithMFAUnsupportedError(), CredentialsError, "new code from your MFA device"),
        (exceptions.ParamValidationError(report="no"), RealAwsError, "a local error: .*no"),
        (exceptions.ReadTimeoutError(endpoint_url="https://x"), RealAwsError, "check your network"),
        (
            exceptions.PartialCredentialsError(provider="env", cred_var="secret"),
            CredentialsError,
            "aws configure list",
        ),
        (exceptions.EndpointConnectionError(endpoint_url="https://x"), RealAwsError, "check your network"),
    ],
    ids=lambda value: getattr(value, "__name__", None) or type(value).__name__,
)
def test_botocore_errors_become_one_line_real_aws_errors(
    error: BotoCoreError | ClientError, error_class: type[RealAwsError], message: str
) -> None:
    converted = to_real_aws_error(error)
    assert type(converted) is error_class
    with pytest.raises(error_class, match=message):
        raise converted
    assert "\n" not in str(converted)
    is_network_error = isinstance(error, exceptions.ConnectionError | exceptions.HTTPClientError)
    assert ("network" in str(converted)) == is_network_error
    for command in re.findall("aws ([a-z]+ ?[a-z-]*)", str(converted)):
        assert command in ("configure", "configure list"), "the lab's `aws` must have each suggested command"
    assert converted._render_traceback_() == [str(converted)]

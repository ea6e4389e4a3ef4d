"""A session on a real account is opened on purpose, takes nothing of the lab, and says in a sentence what is wrong."""

from __future__ import annotations

import re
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
from aurora_lab.course.real_aws.api import RealAws, emulated_account
from aurora_lab.course.real_aws.errors import CredentialsError, RealAwsError, to_real_aws_error
from aurora_lab.course.real_aws.session import PRICE_REGION, open_aws_session
from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET, RegionInfo
from support.course.aws_environment import (
    DEAD_ENDPOINT_URL,
    REAL_KEY,
    patch_lab_shell,
    patch_plain_shell,
    write_profiles,
)
from support.fakes.aws_account import make_client_error
from support.network_guard import block_network

AWS = "amazonaws.com"


@pytest.fixture(autouse=True)
def tried() -> Iterator[list[str]]:
    """What a test tried to reach on other machines. Nothing gets there."""
    with block_network() as hosts:
        yield hosts


@pytest.fixture
def profiles(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    patch_lab_shell(monkeypatch, tmp_path)
    return write_profiles(tmp_path / "mine")


def test_the_guard_holds_back_what_leaves_this_machine(tried: list[str]) -> None:
    with pytest.raises(OSError, match="holds back"):
        socket.create_connection((f"rds.us-east-1.{AWS}", 443), timeout=1)
    with pytest.raises(OSError, match="holds back"), socket.socket() as plain:
        plain.connect(("192.0.2.1", 443))
    assert tried == [f"rds.us-east-1.{AWS}", "192.0.2.1"]


def test_a_real_session_takes_nothing_of_the_lab(profiles: str, tried: list[str]) -> None:
    account = RealAws(open_aws_session("mine", "us-east-1", profiles))
    assert account.rds.meta.endpoint_url == f"https://rds.us-east-1.{AWS}"
    assert account.rds._get_credentials().access_key == REAL_KEY
    with pytest.raises(RealAwsError, match="AWS could not be reached"):
        account.get_caller_identity()
    assert set(tried) == {f"sts.us-east-1.{AWS}"}, "neither the lab's endpoint nor the profile's"


def test_the_keys_of_a_role_are_not_asked_of_the_lab(profiles: str, tried: list[str]) -> None:
    account = RealAws(open_aws_session("role", "us-east-1", profiles))
    with pytest.raises(RealAwsError, match="AWS could not be reached"):
        account.get_caller_identity()
    assert tried
    assert all(host.startswith("sts.") and host.endswith(AWS) for host in tried)


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("bare", r"no AWS credentials for the profile 'bare'.*aws configure"),
        ("unknown", r"unknown.*could not be found: there are 'bare', 'dummy', 'mine', 'role'"),
        ("dummy", "the lab's dummy keys"),
        (None, r"default.*could not be found"),
    ],
)
def test_a_profile_that_will_not_do_is_named(
    profiles: str, name: str | None, says: str, tried: list[str]
) -> None:
    with pytest.raises(CredentialsError, match=says):
        open_aws_session(name, "us-east-1", profiles)
    assert tried == []


def test_a_profile_of_aws_login_says_which_package_it_needs(
    profiles: str, tried: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("botocore.credentials.EC", None, raising=False)
    with Path(profiles, "config").open("a") as config:
        config.write("[profile signed-in]\nlogin_session = arn:aws:iam::123456789012:user/ada\n")
    with pytest.raises(CredentialsError, match=r"botocore\[crt\]"):
        open_aws_session("signed-in", "us-east-1", profiles)
    assert tried == []


def test_in_a_shell_of_ones_own_its_keys_are_taken(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", REAL_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "real")
    found = open_aws_session(None, "us-east-1").get_credentials()
    assert found.access_key == REAL_KEY


def test_a_role_of_the_machine_is_not_asked_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, tried: list[str]
) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    monkeypatch.setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://169.254.170.2/keys")
    with pytest.raises(CredentialsError, match="no AWS credentials for this shell"):
        open_aws_session(None, "us-east-1")
    assert tried == []


@pytest.mark.parametrize(
    ("key", "secret", "url"),
    [
        (DUMMY_KEY, DUMMY_SECRET, None),
        (DUMMY_KEY, DUMMY_SECRET, "http://192.0.2.1:9"),
        (DUMMY_KEY, DUMMY_SECRET, f"https://rds.us-east-1.{AWS}"),
        (REAL_KEY, "real", DEAD_ENDPOINT_URL),
    ],
)
def test_dummy_keys_go_to_the_lab_and_real_keys_to_aws(key: str, secret: str, url: str | None) -> None:
    session = boto3.Session(key, secret, region_name="us-east-1")
    with pytest.raises(RealAwsError, match="not sent to"):
        RealAws(session, url)


def test_the_lab_in_the_place_of_aws_gets_dummy_keys(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", REAL_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "real")
    account = emulated_account(RegionInfo(1, 9, "127.0.0.1", 5432, "", "us-west-2", "embedded"))
    assert account.rds.meta.endpoint_url == DEAD_ENDPOINT_URL
    assert account.rds._get_credentials().access_key == DUMMY_KEY


@pytest.mark.parametrize(
    ("region", "says"),
    [("us-east1", "did you mean 'us-east-1'"), ("atlantis", "take 'us-east-1'"), ("", "take 'us-east-1'")],
)
def test_a_region_that_is_none_is_said(profiles: str, region: str, says: str) -> None:
    with pytest.raises(RealAwsError, match=says):
        open_aws_session("mine", region, profiles)


@pytest.mark.parametrize(
    ("named", "regions"),
    [((), None), (("--region", "eu-west-1"), ("eu-west-1",)), (("--region", PRICE_REGION), (PRICE_REGION,))],
)
def test_a_region_that_is_named_is_the_only_one_looked_at(
    named: tuple[str, ...], regions: object, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    write_profiles(tmp_path / ".aws")
    asked: list[object] = []

    def account(_session: object, **settings: object) -> None:
        asked.append(settings["regions"])
        raise RealAwsError("That is enough.")

    monkeypatch.setattr(commands, "RealAws", account)
    assert CliRunner().invoke(main, ["aws", "check", "--profile", "mine", *named]).exit_code == 1
    assert asked == [regions]


@pytest.mark.parametrize(
    ("error", "kind", "says"),
    [
        (make_client_error("ExpiredToken"), CredentialsError, r"expired \(ExpiredToken\): sign in again"),
        (make_client_error("InvalidClientTokenId"), CredentialsError, "does not accept these credentials"),
        (
            make_client_error("AccessDenied", message="User x is\n not."),
            RealAwsError,
            "may not do DescribeDBClusters.*User x is not",
        ),
        (
            make_client_error("Throttling"),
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
        (exceptions.RefreshWithMFAUnsupportedError(), CredentialsError, "new code of your MFA device"),
        (exceptions.ParamValidationError(report="no"), RealAwsError, "a local error: .*no"),
        (exceptions.ReadTimeoutError(endpoint_url="https://x"), RealAwsError, "look at your network"),
        (
            exceptions.PartialCredentialsError(provider="env", cred_var="secret"),
            CredentialsError,
            "aws configure list",
        ),
        (exceptions.EndpointConnectionError(endpoint_url="https://x"), RealAwsError, "look at your network"),
    ],
    ids=lambda value: getattr(value, "__name__", None) or type(value).__name__,
)
def test_each_refusal_is_one_sentence(
    error: BotoCoreError | ClientError, kind: type[RealAwsError], says: str
) -> None:
    found = to_real_aws_error(error)
    assert type(found) is kind
    with pytest.raises(kind, match=says):
        raise found
    assert "\n" not in str(found)
    network = isinstance(error, exceptions.ConnectionError | exceptions.HTTPClientError)
    assert ("network" in str(found)) == network
    for command in re.findall("aws ([a-z]+ ?[a-z-]*)", str(found)):
        assert command in ("configure", "configure list"), "the lab's own `aws` has no other that is advised"
    assert found._render_traceback_() == [str(found)]

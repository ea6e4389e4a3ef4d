"""A session on a real AWS account, opened on purpose; and what AWS's refusals mean, in one sentence each.

Two rules hold, whatever the environment says: the lab's dummy keys go nowhere but to the lab, and a real key goes
nowhere but to AWS.
"""

from __future__ import annotations

import difflib
import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import urlsplit

import boto3  # type: ignore[import-untyped]
import botocore.session
from botocore import exceptions
from botocore.credentials import RefreshableCredentials
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.course.real_aws.credentials import helper_environment, user_session
from aurora_lab.emulator.client import launchers
from aurora_lab.emulator.client.environment import is_lab_environment
from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET, RegionInfo

REGION = "us-east-1"
"""The Region of the prices in the fact table."""
LOOPBACK = ("127.0.0.1", "localhost", "::1")

EXPIRED = frozenset({"ExpiredToken", "ExpiredTokenException", "RequestExpired"})
INVALID = frozenset(
    {
        "AuthFailure",
        "IncompleteSignature",
        "InvalidClientTokenId",
        "SignatureDoesNotMatch",
        "UnrecognizedClientException",
    }
)
NETWORK = (exceptions.ConnectionError, exceptions.HTTPClientError)
SIGN_IN = {"SSOError": "sso login", "TokenRetrievalError": "sso login", "LoginError": "login"}
"""The commands to sign in again, by the exception of an expired sign-in, which an older botocore may lack."""
CREDENTIALS = (
    exceptions.NoCredentialsError,
    exceptions.NoAuthTokenError,
    exceptions.PartialCredentialsError,
    exceptions.CredentialRetrievalError,
    exceptions.UnknownCredentialError,
    exceptions.InvalidConfigError,
    exceptions.ConfigParseError,
    exceptions.ConfigNotFound,
    exceptions.ProfileNotFound,
)
DENIED = frozenset({"AccessDenied", "AccessDeniedException", "UnauthorizedOperation"})


class RealAwsError(Exception):
    """Real AWS cannot be used, or something is left there; the message is one sentence that says what to do."""

    def _render_traceback_(self) -> list[str]:
        """Notebooks show only the sentence."""
        return [str(self)]


class CredentialsError(RealAwsError):
    """There are no credentials, or none that AWS accepts."""


def real_session(profile: str | None, region: str, folder: str = "~/.aws") -> boto3.Session:
    """A session on AWS with the keys of `profile`. Raises RealAwsError, CredentialsError.

    Without a profile botocore looks as it always does: the shell's keys, `AWS_PROFILE`, then the profile `default`.
    Where the shell or kernel is the lab's, the user's own `AWS_PROFILE` and files count, or else those of `folder`.
    """
    environ = helper_environment(os.environ)
    chosen = profile or None
    if is_lab_environment(os.environ):
        chosen = chosen or environ.get("AWS_DEFAULT_PROFILE") or environ.get("AWS_PROFILE") or "default"
    session = user_session(chosen, region, environ)
    if is_lab_environment(os.environ):
        session.set_config_variable("config_file", environ.get("AWS_CONFIG_FILE") or f"{folder}/config")
        session.set_config_variable(
            "credentials_file", environ.get("AWS_SHARED_CREDENTIALS_FILE") or f"{folder}/credentials"
        )
    with in_one_sentence():
        _check_profile(session, chosen)
        _check_region(session, region)
        found = session.get_credentials()
        if found is None:
            raise CredentialsError(
                f"There are no AWS credentials for {_named(profile)}: set some with `aws configure` "
                "in a shell of your own, or name another profile."
            )
        if not isinstance(found, RefreshableCredentials) and found.access_key == DUMMY_KEY:
            raise CredentialsError(
                f"The credentials for {_named(profile)} are the lab's dummy keys, which no AWS account has: "
                "name a profile of your own."
            )
    return boto3.Session(botocore_session=session)


def profile_of(session: boto3.Session) -> str | None:
    """The profile that the session's keys come from; None for keys of the environment or of the program."""
    if session.get_credentials().method in ("env", "explicit"):
        return None
    return str(session.profile_name) if session.profile_name in session.available_profiles else None


def rds_regions(session: boto3.Session) -> tuple[str, ...]:
    """The Regions with RDS that the session's keys may be good for."""
    partition = session.get_partition_for_region(session.region_name)
    return tuple(session.get_available_regions("rds", partition_name=partition))


def lab_session(info: RegionInfo) -> boto3.Session:
    """A session for the lab's own region in the place of AWS, with its dummy keys."""
    session = botocore.session.Session()
    session.set_config_variable("ignore_configured_endpoint_urls", True)
    session.set_config_variable("region", info.region)
    session.set_credentials(DUMMY_KEY, DUMMY_SECRET)
    return boto3.Session(botocore_session=session)


def guard(session: boto3.Session, endpoint_url: str | None) -> None:
    """Dummy keys go to a region of this machine, and nothing else does. Raises RealAwsError."""
    found = session.get_credentials()
    dummy = not isinstance(found, RefreshableCredentials) and getattr(found, "access_key", "") == DUMMY_KEY
    if endpoint_url is None and dummy:
        raise RealAwsError("The lab's dummy keys are not sent to AWS: name a profile of your own.")
    if endpoint_url is not None and not (dummy and urlsplit(endpoint_url).hostname in LOOPBACK):
        raise RealAwsError(
            f"Keys of a real account are not sent to {endpoint_url}, nor anything of the lab to other machines."
        )


@contextmanager
def in_one_sentence() -> Iterator[None]:
    """Convert botocore's exceptions to RealAwsError or CredentialsError."""
    try:
        yield
    except (BotoCoreError, ClientError) as error:
        raise explained(error) from error


def explained(error: BotoCoreError | ClientError) -> RealAwsError:
    """A botocore exception as a sentence for the account's owner."""
    if isinstance(error, ClientError):
        return _refusal(error)
    # Without botocore's advice, which may not fit the installed version of the AWS CLI.
    said = _sentence(error).partition(". ")[0]
    if isinstance(error, NETWORK):
        return RealAwsError(f"AWS could not be reached ({said}): look at your network, and try again.")
    if why := _no_keys(error, said):
        return CredentialsError(why)
    return RealAwsError(f"AWS was not asked, since something is wrong on this side: {_sentence(error)}.")


def _no_keys(error: BotoCoreError, said: str) -> str:
    """Why there are no keys for AWS, and what to do; empty for other errors."""
    kinds = {kind.__name__ for kind in type(error).__mro__}
    if command := next((SIGN_IN[name] for name in SIGN_IN if name in kinds), ""):
        return f"Your sign-in has expired ({said}): {_sign_in(command)}."
    if isinstance(error, exceptions.RefreshWithMFAUnsupportedError):
        return (
            "The keys of your role have expired, and new ones need a new code of your MFA device: open the account "
            "again, and type one. (With `duration_seconds = 43200` in the profile they last for twelve hours, if "
            "the role allows it.)"
        )
    if isinstance(error, exceptions.MissingDependencyException):
        return (
            f"Your profile needs a package that isn't installed beside the lab: {_install('botocore[crt]')}, and "
            "start this program or kernel again."
        )
    if isinstance(error, exceptions.CredentialRetrievalError) and error.kwargs["provider"] == "Environment":
        return (
            "Your profile has `credential_source = Environment`, and there are no keys of yours in the environment (a "
            "notebook never gets them): give the profile a `source_profile` instead."
        )
    if isinstance(error, CREDENTIALS):
        return (
            f"Your AWS credentials cannot be used ({said}): look at them with `aws configure list`, in a shell of "
            "your own."
        )
    return ""


def _sign_in(command: str) -> str:
    """How to sign in again: the lab's own AWS CLI is version 1, which can't."""
    if program := launchers.find_aws_cli(helper_environment(os.environ)):
        return f"sign in again with `{program} {command}`, in a shell of your own"
    return (
        "sign in again, in a shell of your own, with version 2 of the AWS CLI (the lab comes with version 1)"
    )


def _install(package: str) -> str:
    """How to install a package where the lab is."""
    pip = (
        f"uv pip install --python {sys.executable}"
        if shutil.which("uv")
        else f"{sys.executable} -m pip install"
    )
    return f"install it with `{pip} '{package}'`"


def _refusal(error: ClientError) -> RealAwsError:
    found = error.response["Error"]
    code, message = found.get("Code", ""), " ".join(str(found.get("Message", "")).split()).rstrip(".")
    if code in EXPIRED:
        return CredentialsError(f"Your AWS credentials have expired ({code}): sign in again, or renew them.")
    if code in INVALID:
        return CredentialsError(
            f"AWS does not accept these credentials ({code}): renew them with `aws configure`, "
            "or enable the Region for your account if it is one of those that are off at first."
        )
    if code in DENIED:
        return RealAwsError(
            f"Your AWS user may not do {error.operation_name} ({code}): "
            f"ask the account's administrator for that permission, or name another profile. AWS says: {message}."
        )
    return RealAwsError(f"AWS refused {error.operation_name} ({code}): {message or 'without a reason'}.")


def _check_profile(session: botocore.session.Session, profile: str | None) -> None:
    there = sorted(session.available_profiles)
    if profile is not None and profile not in there:
        others = f"there are {', '.join(map(repr, there))}" if there else "there is none yet"
        raise CredentialsError(
            f"The AWS profile {profile!r} could not be found: {others}. `aws configure`, in a shell of your own, makes "
            "one."
        )


def _check_region(session: botocore.session.Session, region: str) -> None:
    there = session.get_available_regions("rds")
    if region not in there:
        near = difflib.get_close_matches(region, there, n=1)
        raise RealAwsError(
            f"There is no AWS Region {region!r} with RDS: "
            f"{f'did you mean {near[0]!r}?' if near else f'take {REGION!r}, whose prices the lessons know.'}"
        )


def _named(profile: str | None) -> str:
    return f"the profile {profile!r}" if profile else "this shell"


def _sentence(error: Exception) -> str:
    return " ".join(str(error).split()).rstrip(".")

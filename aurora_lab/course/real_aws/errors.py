"""Converts botocore's exceptions to short errors that say what to do."""

import os
import shlex
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from botocore import exceptions
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.wording import one_line
from aurora_lab.course.display.output import WithoutTraceback
from aurora_lab.course.real_aws.credentials import original_environment
from aurora_lab.emulator.client import launchers

RequestError = BotoCoreError | ClientError

EXPIRED_CREDENTIALS_CODES = frozenset({"ExpiredToken", "ExpiredTokenException", "RequestExpired"})
INVALID_CREDENTIALS_CODES = frozenset(
    {
        "AuthFailure",
        "IncompleteSignature",
        "InvalidClientTokenId",
        "SignatureDoesNotMatch",
        "UnrecognizedClientException",
    }
)
NETWORK_ERRORS = (exceptions.ConnectionError, exceptions.HTTPClientError)
SIGN_IN_COMMANDS = {"SSOError": "sso login", "TokenRetrievalError": "sso login", "LoginError": "login"}
"""The AWS CLI command that renews a sign-in, by exception name. An older botocore may lack these classes."""
CREDENTIALS_ERRORS = (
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
NOT_FOUND_SUFFIXES = ("NotFound", "NotFoundFault")
ACCESS_DENIED_CODES = frozenset({"AccessDenied", "AccessDeniedException", "UnauthorizedOperation"})


class RealAwsError(WithoutTraceback, Exception):
    """Real AWS can't be used, or resources remain there. The message says what to do."""


class CredentialsError(RealAwsError):
    """Credentials are missing, or AWS rejects them."""


@contextmanager
def translate_aws_errors() -> Iterator[None]:
    """Convert botocore's exceptions to RealAwsError or CredentialsError."""
    try:
        yield
    except (BotoCoreError, ClientError) as error:
        raise to_real_aws_error(error) from error


def to_real_aws_error(error: RequestError) -> RealAwsError:
    """Convert a botocore exception to an error that tells the account's owner what to do."""
    if isinstance(error, ClientError):
        return _convert_client_error(error)
    # Drop botocore's advice, which may not fit the installed version of the AWS CLI.
    summary = _one_line_message(error).partition(". ")[0]
    if isinstance(error, NETWORK_ERRORS):
        return RealAwsError(f"AWS could not be reached ({summary}): check your network, and try again.")
    if advice := _explain_credentials_error(error, summary):
        return CredentialsError(advice)
    return RealAwsError(
        f"The request was not sent to AWS because of a local error: {_one_line_message(error)}."
    )


def _explain_credentials_error(error: BotoCoreError, summary: str) -> str:
    """Return the cause and remedy of a credentials error, or "" for other errors."""
    class_names = {cls.__name__ for cls in type(error).__mro__}
    if command := next((SIGN_IN_COMMANDS[name] for name in SIGN_IN_COMMANDS if name in class_names), ""):
        return f"Your sign-in has expired ({summary}): {_sign_in_advice(command)}."
    if isinstance(error, exceptions.RefreshWithMFAUnsupportedError):
        return (
            "The keys of your role have expired, and renewing them needs a new code from your MFA device: open "
            "the account again, and enter a code. (With `duration_seconds = 43200` in the profile, the keys last "
            "for twelve hours, if the role allows it.)"
        )
    if isinstance(error, exceptions.MissingDependencyException):
        return (
            "Your profile needs a package that isn't installed in the lab's environment: "
            f"{_install_advice('botocore[crt]')}, and "
            "start this program or kernel again."
        )
    if isinstance(error, exceptions.CredentialRetrievalError) and error.kwargs["provider"] == "Environment":
        return (
            "Your profile has `credential_source = Environment`, but your keys aren't in the environment (they "
            "are never passed to a notebook): give the profile a `source_profile` instead."
        )
    if isinstance(error, CREDENTIALS_ERRORS):
        return (
            f"Your AWS credentials cannot be used ({summary}): check them with `aws configure list`, in a shell "
            "of your own."
        )
    return ""


def _sign_in_advice(command: str) -> str:
    """Return instructions for signing in again. The lab's own AWS CLI is version 1, which can't sign in."""
    if program := launchers.find_aws_cli(original_environment(os.environ)):
        return f"sign in again with `{program} {command}` and your `--profile`, in a shell of your own"
    return (
        "sign in again, in a shell of your own, with version 2 of the AWS CLI (the lab comes with version 1)"
    )


def _install_advice(package: str) -> str:
    """Return instructions for installing a package into the lab's environment."""
    pip = (
        f"uv pip install --python {shlex.quote(sys.executable)}"
        if shutil.which("uv")
        else f"{shlex.quote(sys.executable)} -m pip install"
    )
    return f"install it with `{pip} '{package}'`"


def _convert_client_error(error: ClientError) -> RealAwsError:
    details = error.response["Error"]
    code = details.get("Code", "")
    message = one_line(details.get("Message", "")).rstrip(".")
    if code in EXPIRED_CREDENTIALS_CODES:
        return CredentialsError(f"Your AWS credentials have expired ({code}): sign in again, or renew them.")
    if code in INVALID_CREDENTIALS_CODES:
        return CredentialsError(
            f"AWS does not accept these credentials ({code}): renew them with `aws configure`, "
            "or enable the Region for your account if it is an opt-in Region."
        )
    if code in ACCESS_DENIED_CODES:
        return RealAwsError(
            f"Your AWS user isn't allowed to call {error.operation_name} ({code}): "
            f"ask the account's administrator for that permission, or name another profile. AWS says: {message}."
        )
    return RealAwsError(f"AWS refused {error.operation_name} ({code}): {message or 'no reason given'}.")


def _one_line_message(error: Exception) -> str:
    return one_line(error).rstrip(".")

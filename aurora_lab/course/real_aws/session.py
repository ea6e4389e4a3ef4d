"""Opens a boto3 session on a real AWS account, or on the lab's region as a stand-in.

Two rules hold regardless of the environment: the lab's dummy keys are sent only to the lab, and real keys only to
AWS.
"""

import difflib
import os
from urllib.parse import urlsplit

import boto3  # type: ignore[import-untyped]
import botocore.session
from botocore.credentials import RefreshableCredentials

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, RegionInfo
from aurora_lab.course.real_aws.credentials import (
    build_botocore_session,
    original_environment,
    profile_region,
)
from aurora_lab.course.real_aws.errors import CredentialsError, RealAwsError, translate_aws_errors
from aurora_lab.emulator.client.environment import is_lab_environment

PRICE_REGION = "us-east-1"
"""The Region of the prices in the fact table."""
LOOPBACK_HOSTS = ("127.0.0.1", "localhost", "::1")


def open_aws_session(
    profile: str | None, region: str | None = None, config_dir: str = "~/.aws"
) -> boto3.Session:
    """Return a session on AWS with the keys of `profile`. Raise RealAwsError or CredentialsError.

    Without a profile, botocore's usual order applies: the shell's keys, `AWS_PROFILE`, then the profile `default`. In
    the lab's shell or kernel, the user's original `AWS_PROFILE` and files apply, or else the files in `config_dir`.

    Without a Region, use that of `profile`, of the user's shell, of the shell's profile, or else PRICE_REGION.
    """
    environ = original_environment(os.environ)
    profile_name = profile or None
    if is_lab_environment(os.environ):
        profile_name = (
            profile_name or environ.get("AWS_DEFAULT_PROFILE") or environ.get("AWS_PROFILE") or "default"
        )
    session = build_botocore_session(profile_name, environ)
    if is_lab_environment(os.environ):
        session.set_config_variable("config_file", environ.get("AWS_CONFIG_FILE") or f"{config_dir}/config")
        session.set_config_variable(
            "credentials_file", environ.get("AWS_SHARED_CREDENTIALS_FILE") or f"{config_dir}/credentials"
        )
    with translate_aws_errors():
        _validate_profile(session, profile_name)
        region = (
            region
            or profile_region(session, profile)
            or environ.get("AWS_REGION")
            or session.get_config_variable("region")
            or PRICE_REGION
        )
        session.set_config_variable("region", region)
        _validate_region(session, region)
        credentials = session.get_credentials()
        if credentials is None:
            raise CredentialsError(
                f"There are no AWS credentials for {_describe_credentials_source(profile)}: run `aws login` "
                "or `aws configure` in a shell of your own, or name another profile."
            )
        if _is_dummy(credentials):
            raise CredentialsError(
                f"The credentials for {_describe_credentials_source(profile)} are the lab's dummy keys, which "
                "no AWS account has: "
                "name a profile of your own."
            )
    return boto3.Session(botocore_session=session)


def session_profile(session: boto3.Session) -> str | None:
    """Return the profile that provides the session's keys, or None if the environment or the program does."""
    if session.get_credentials().method in ("env", "explicit"):
        return None
    return str(session.profile_name) if session.profile_name in session.available_profiles else None


def rds_regions(session: boto3.Session) -> tuple[str, ...]:
    """Return the Regions with RDS in the session's partition."""
    partition = session.get_partition_for_region(session.region_name)
    return tuple(session.get_available_regions("rds", partition_name=partition))


def open_lab_session(info: RegionInfo) -> boto3.Session:
    """Return a session with the dummy keys, for using the lab's region instead of AWS."""
    session = botocore.session.Session()
    session.set_config_variable("ignore_configured_endpoint_urls", True)
    session.set_config_variable("region", info.region)
    session.set_credentials(DUMMY_KEY, DUMMY_SECRET)
    return boto3.Session(botocore_session=session)


def validate_keys_for_endpoint(session: boto3.Session, endpoint_url: str | None) -> None:
    """Raise RealAwsError unless dummy keys go to a loopback endpoint, or real keys go to AWS."""
    is_dummy = _is_dummy(session.get_credentials())
    if endpoint_url is None and is_dummy:
        raise RealAwsError("The lab's dummy keys are not sent to AWS: name a profile of your own.")
    if endpoint_url is not None and not (is_dummy and urlsplit(endpoint_url).hostname in LOOPBACK_HOSTS):
        raise RealAwsError(
            f"Keys are not sent to {endpoint_url}: real keys go only to AWS, and the lab's dummy keys only to "
            "this machine."
        )


def _is_dummy(credentials: object) -> bool:
    # Reading a refreshable key would fetch it.
    return (
        not isinstance(credentials, RefreshableCredentials)
        and getattr(credentials, "access_key", "") == DUMMY_KEY
    )


def _validate_profile(session: botocore.session.Session, profile: str | None) -> None:
    profiles = sorted(session.available_profiles)
    if profile is not None and profile not in profiles:
        hint = f"there are {', '.join(map(repr, profiles))}" if profiles else "there is none yet"
        raise CredentialsError(
            f"The AWS profile {profile!r} could not be found: {hint}. To create one, run `aws login` or "
            "`aws configure` with `--profile`, in a shell of your own."
        )


def _validate_region(session: botocore.session.Session, region: str) -> None:
    regions = session.get_available_regions("rds")
    if region not in regions:
        similar = difflib.get_close_matches(region, regions, n=1)
        hint = (
            f"did you mean {similar[0]!r}?"
            if similar
            else f"try {PRICE_REGION!r}, for which the lessons have prices."
        )
        raise RealAwsError(f"There is no AWS Region {region!r} with RDS: {hint}")


def _describe_credentials_source(profile: str | None) -> str:
    return f"the profile {profile!r}" if profile else "this shell"

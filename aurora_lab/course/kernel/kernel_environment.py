"""Updates a running kernel's environment variables, and resets libraries that have cached them."""

import os
import sys
from collections.abc import MutableMapping

from aurora_lab.common.environment import replace_environment
from aurora_lab.common.home import DUMMY_KEY
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.environment import (
    EnvironmentChange,
    is_connected_to_region,
    notebook_change,
    offline_change,
)


def disconnect_from_account(environ: MutableMapping[str, str]) -> None:
    """Keep clients away from the user's AWS account.

    If `environ` already points to the lab, clients keep using the lab. Otherwise it is changed so that they can't
    connect anywhere.
    """
    apply_environment_change(
        notebook_change(environ) if is_connected_to_region(environ) else offline_change(environ), environ
    )


def apply_environment_change(change: EnvironmentChange, environ: MutableMapping[str, str]) -> None:
    before = _aws_settings(environ)
    replace_environment(environ, change.apply(environ))
    if environ is os.environ:
        _reset_boto3_session(outdated=before != _aws_settings(environ))


def _aws_settings(environ: MutableMapping[str, str]) -> Environment:
    return {name: value for name, value in environ.items() if name.startswith("AWS_")}


def _reset_boto3_session(*, outdated: bool) -> None:
    """Discard boto3's default session if it may have cached another profile or other credentials."""
    boto3 = sys.modules.get("boto3")
    if (session := getattr(boto3, "DEFAULT_SESSION", None)) is None:
        return
    # Read private attributes, because boto3's public API for credentials would run a credential helper, or fail for a
    # profile that no longer exists.
    core = session._session
    keys = getattr(core._credentials, "__dict__", {"access_key": DUMMY_KEY})
    if outdated or core.profile is not None or keys.get("access_key") != DUMMY_KEY:
        vars(boto3)["DEFAULT_SESSION"] = None

"""Changes the environment of a kernel that is running already, and what its libraries have read from it."""

from __future__ import annotations

import os
import sys
from collections.abc import MutableMapping

from aurora_lab.emulator.client.environment import (
    EnvironmentChange,
    is_connected_to_region,
    notebook_change,
    offline_change,
)
from aurora_lab.emulator.controlplane.home import DUMMY_KEY
from aurora_lab.emulator.runtime.environment import replace_environment


def disconnect_from_account(environ: MutableMapping[str, str]) -> None:
    """From now on, clients reach the lab if `environ` points there already, and otherwise nothing."""
    apply(notebook_change(environ) if is_connected_to_region(environ) else offline_change(environ), environ)


def apply(change: EnvironmentChange, environ: MutableMapping[str, str]) -> None:
    before = _aws_settings(environ)
    replace_environment(environ, change.apply(environ))
    if environ is os.environ:
        _reset_boto3(outdated=before != _aws_settings(environ))


def _aws_settings(environ: MutableMapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in environ.items() if name.startswith("AWS_")}


def _reset_boto3(*, outdated: bool) -> None:
    """boto3's default session keeps the profile and the credentials that it has found once."""
    boto3 = sys.modules.get("boto3")
    if (session := getattr(boto3, "DEFAULT_SESSION", None)) is None:
        return
    # The public ways to ask would run a credential helper, or fail for a profile that is gone.
    core = session._session
    keys = getattr(core._credentials, "__dict__", {"access_key": DUMMY_KEY})
    if outdated or core.profile is not None or keys.get("access_key") != DUMMY_KEY:
        vars(boto3)["DEFAULT_SESSION"] = None

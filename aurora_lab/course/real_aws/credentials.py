"""A botocore session that reads the user's own environment, and starts credential helpers in it.

By itself botocore reads `os.environ`, which the lab has pointed to its region. A `credential_process` would inherit
that: it would not find its own profile, and would send its signed requests to the lab. Swapping `os.environ` for a
moment won't do, since credentials are refreshed later, while other threads call the lab.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Mapping
from functools import partial
from typing import Any

import botocore.session
from botocore import configprovider, credentials, utils
from botocore.exceptions import CredentialRetrievalError

from aurora_lab.emulator.client.environment import is_lab_environment, user_environment
from aurora_lab.emulator.client.launchers import find_aws_cli, lab_bin_folders


def helper_environment(environ: Mapping[str, str]) -> dict[str, str]:
    """The environment of the user's shell, for a process whose own is `environ`."""
    users = user_environment(environ)
    path = os.get_exec_path(users)
    # `uv run aurora-lab aws …` is connected to no region, but has the lab's `python` and `aws` first on its PATH.
    if "UV" in users and not is_lab_environment(environ) and path[:1] == lab_bin_folders()[:1]:
        users["PATH"] = os.pathsep.join([*path[1:], path[0]])
    return users


def user_session(profile: str | None, region: str, environ: Mapping[str, str]) -> botocore.session.Session:
    """A session for which `environ` takes the place of `os.environ`. Raises BotoCoreError.

    It uses a role of the machine only if a profile names it as its `credential_source`.
    """
    session = botocore.session.Session(profile=profile)
    chains = configprovider.ConfigChainFactory(session, environ=dict(environ))
    store: Any = session.get_component("config_store")
    variables: Mapping[str, Any] = configprovider.BOTOCORE_DEFAUT_SESSION_VARIABLES
    for name, (in_file, in_environment, default, convert) in variables.items():
        store.set_config_provider(
            name, chains.create_config_chain(name, in_environment, in_file, default, convert)
        )
    # For every client of this session, also for those that botocore makes to get at the keys of a role.
    session.set_config_variable("ignore_configured_endpoint_urls", True)
    session.set_config_variable("region", region)
    # Lazily, so that a profile that doesn't exist can be reported before botocore stumbles over it.
    session.lazy_register_component("credential_provider", partial(_resolver, session, region, environ))
    return session


def _resolver(session: Any, region: str, environ: Mapping[str, str]) -> credentials.CredentialResolver:
    """botocore's own chain, with those providers replaced that read the environment or start a process."""
    profile = session.get_config_variable("profile") or "default"
    from_environment = credentials.EnvProvider(environ)
    sources = [
        from_environment,
        credentials.ContainerProvider(environ),
        credentials.InstanceMetadataProvider(utils.InstanceMetadataFetcher(env=dict(environ))),
    ]
    replacements = [
        from_environment,
        _HelperProvider(profile, session, environ),
        credentials.AssumeRoleProvider(
            load_config=lambda: session.full_config,
            client_creator=partial(session.create_client, region_name=region),
            cache={},
            profile_name=profile,
            credential_sourcer=credentials.CanonicalNameCredentialSourcer(sources),
            profile_provider_builder=_SourceProfiles(session, region, environ),
        ),
    ]
    by_method = {provider.METHOD: provider for provider in replacements}
    # Nobody has chosen the machine's keys, and botocore would ask a network address for them.
    of_the_machine = {credentials.ContainerProvider.METHOD, credentials.InstanceMetadataProvider.METHOD}
    usual = credentials.create_credential_resolver(session, region_name=region).providers
    return credentials.CredentialResolver(
        [by_method.get(each.METHOD, each) for each in usual if each.METHOD not in of_the_machine]
    )


class _SourceProfiles(credentials.ProfileProviderBuilder):
    """The providers for the `source_profile` at the end of a chain of roles."""

    def __init__(self, session: Any, region: str, environ: Mapping[str, str]) -> None:
        super().__init__(session, cache={}, region_name=region)
        self._helper = partial(_HelperProvider, session=session, environ=environ)

    def providers(self, profile_name: str, disable_env_vars: bool = False) -> list[Any]:
        return [
            self._helper(profile_name) if isinstance(each, credentials.ProcessProvider) else each
            for each in super().providers(profile_name, disable_env_vars)
        ]


class _HelperProvider(credentials.ProcessProvider):
    """Runs a profile's `credential_process` in `environ`, also when it refreshes the credentials."""

    def __init__(self, profile: str, session: Any, environ: Mapping[str, str]) -> None:
        super().__init__(profile, lambda: session.full_config, popen=self._start)
        self._environ = environ
        self._subject = f"the credential_process of the profile {profile!r}"

    def load(self) -> Any:
        try:
            return super().load()
        except (ValueError, AttributeError) as error:  # Its output isn't quoted: it may hold keys.
            raise self._failure("printed no JSON object with credentials") from error

    def _start(self, command: list[str], **options: Any) -> subprocess.Popen[bytes]:
        if command[:1] == ["aws"]:
            # An activated environment of the lab hides version 2, and only that has `configure export-credentials`.
            command = [find_aws_cli(self._environ) or "aws", *command[1:]]
        try:
            return subprocess.Popen(command, env=self._environ, **options)
        except OSError as error:
            raise self._failure(f"could not be started: {command[0]}: {error.strerror}") from error

    def _failure(self, what: str) -> CredentialRetrievalError:
        return CredentialRetrievalError(provider=self.METHOD, error_msg=f"{self._subject} {what}")

"""A botocore session that reads the user's original environment, and runs credential helpers in it.

By default botocore reads `os.environ`, which the lab has pointed at its region. A `credential_process` would inherit
that environment, miss its own profile, and send its signed requests to the lab. Swapping `os.environ` temporarily
isn't enough, because credentials are refreshed later, while other threads call the lab.
"""

import os
import subprocess
from collections.abc import Mapping
from functools import partial
from typing import Any

import botocore.session
from botocore import configprovider, credentials, utils
from botocore.exceptions import CredentialRetrievalError

from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.environment import is_lab_environment, user_environment
from aurora_lab.emulator.client.launchers import find_aws_cli, lab_bin_folders


def original_environment(environ: Environment) -> dict[str, str]:
    """Return the environment of the user's shell, by undoing the lab's changes to `environ`."""
    original = user_environment(environ)
    path = os.get_exec_path(original)
    # `uv run aurora-lab aws …` is connected to no region, but has the lab's `python` and `aws` first on its PATH.
    if "UV" in original and not is_lab_environment(environ) and path[:1] == lab_bin_folders()[:1]:
        original["PATH"] = os.pathsep.join([*path[1:], path[0]])
    return original


def build_botocore_session(profile: str | None, environ: Environment) -> botocore.session.Session:
    """Return a session that reads `environ` instead of `os.environ`. Raise BotoCoreError.

    It uses the machine's IAM role only if a profile names it as its `credential_source`.
    """
    session = botocore.session.Session(profile=profile)
    chains = configprovider.ConfigChainFactory(session, environ=dict(environ))
    store: Any = session.get_component("config_store")
    variables: Mapping[str, Any] = configprovider.BOTOCORE_DEFAUT_SESSION_VARIABLES
    for name, (config_key, env_names, default, convert) in variables.items():
        store.set_config_provider(
            name, chains.create_config_chain(name, env_names, config_key, default, convert)
        )
    # This covers every client of the session, including those that botocore creates to assume a role.
    session.set_config_variable("ignore_configured_endpoint_urls", True)
    # Register lazily, so that a missing profile can be reported before botocore fails on it.
    session.lazy_register_component(
        "credential_provider", partial(_build_credential_resolver, session, environ)
    )
    return session


def profile_region(session: Any, profile: str | None) -> str | None:
    """Return the Region in a profile's settings, if it has one."""
    region: str | None = session.full_config["profiles"].get(profile, {}).get("region")
    return region


def _build_credential_resolver(session: Any, environ: Environment) -> credentials.CredentialResolver:
    """Return botocore's default chain, replacing the providers that read the environment or start a process."""
    region = session.get_config_variable("region")
    profile = session.get_config_variable("profile") or "default"
    env_provider = credentials.EnvProvider(environ)
    sources = [
        env_provider,
        credentials.ContainerProvider(environ),
        credentials.InstanceMetadataProvider(utils.InstanceMetadataFetcher(env=dict(environ))),
    ]
    profile_providers = _ProfileProviderBuilder(session, region, environ)
    replacements = [
        env_provider,
        profile_providers.build_process_provider(profile),
        profile_providers.build_login_provider(profile),
        credentials.AssumeRoleProvider(
            load_config=lambda: session.full_config,
            client_creator=partial(session.create_client, region_name=region),
            cache={},
            profile_name=profile,
            credential_sourcer=credentials.CanonicalNameCredentialSourcer(sources),
            profile_provider_builder=profile_providers,
        ),
    ]
    by_method = {provider.METHOD: provider for provider in replacements}
    # Drop the machine's credentials: the user hasn't chosen them, and botocore would query a metadata endpoint.
    metadata_methods = {credentials.ContainerProvider.METHOD, credentials.InstanceMetadataProvider.METHOD}
    default_providers = credentials.create_credential_resolver(session, region_name=region).providers
    return credentials.CredentialResolver(
        [
            by_method.get(provider.METHOD, provider)
            for provider in default_providers
            if provider.METHOD not in metadata_methods
        ]
    )


class _ProfileProviderBuilder(credentials.ProfileProviderBuilder):
    """Builds the providers for one profile, such as the `source_profile` at the end of a role chain."""

    def __init__(self, session: Any, region: str, environ: Environment) -> None:
        super().__init__(session, cache={}, region_name=region)
        self._user_session = session
        self.build_process_provider = partial(_UserProcessProvider, session=session, environ=environ)

    def build_login_provider(self, profile: str) -> Any:
        """AWS renews a token of `aws login` only in the Region of the sign-in, which the profile records."""
        session = self._user_session
        create_client = partial(session.create_client, region_name=profile_region(session, profile))
        return credentials.LoginProvider(lambda: session.full_config, create_client, profile)

    def providers(self, profile_name: str, disable_env_vars: bool = False) -> list[Any]:
        own = (self.build_process_provider(profile_name), self.build_login_provider(profile_name))
        by_method = {provider.METHOD: provider for provider in own}
        return [
            by_method.get(item.METHOD, item) for item in super().providers(profile_name, disable_env_vars)
        ]


class _UserProcessProvider(credentials.ProcessProvider):
    """Runs a profile's `credential_process` in `environ`, including for later refreshes."""

    def __init__(self, profile: str, session: Any, environ: Environment) -> None:
        super().__init__(profile, lambda: session.full_config, popen=self._start_process)
        self._environ = environ
        self._subject = f"the credential_process of the profile {profile!r}"

    def load(self) -> Any:
        try:
            return super().load()
        except (ValueError, AttributeError) as error:  # Its output isn't quoted: it may hold keys.
            raise self._retrieval_error("printed no JSON object with credentials") from error

    def _start_process(self, command: list[str], **options: Any) -> subprocess.Popen[bytes]:
        if command[:1] == ["aws"]:
            # The lab's virtual environment shadows AWS CLI v2, and only v2 has `configure export-credentials`.
            command = [find_aws_cli(self._environ) or "aws", *command[1:]]
        try:
            return subprocess.Popen(command, env=self._environ, **options)
        except OSError as error:
            raise self._retrieval_error(f"could not be started: {command[0]}: {error.strerror}") from error

    def _retrieval_error(self, problem: str) -> CredentialRetrievalError:
        return CredentialRetrievalError(provider=self.METHOD, error_msg=f"{self._subject} {problem}")

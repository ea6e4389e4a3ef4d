"""Calls to the container engine, which fail with one sentence if it hangs or has stopped."""

from __future__ import annotations

import contextlib
import platform
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import docker.errors  # type: ignore[import-not-found]
import requests.exceptions
from docker.types import Mount  # type: ignore[import-not-found]
from testcontainers.core.config import testcontainers_config
from testcontainers.core.docker_client import DockerClient, get_docker_host

from aurora_lab.emulator.runtime import probe
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError

CALL_SECONDS = 30.0
"""The longest wait for an answer; a loaded machine needs up to 5 s to start a container."""
ADVICE = "Start the engine, or use the embedded runtime (`aurora-lab start --runtime embedded`)."


class RefusalError(RuntimeUnavailableError):
    """The engine refused a request; `said` is its own message."""

    def __init__(self, said: str) -> None:
        super().__init__(f"The container engine refuses: {said}.")
        self.said = said


ContainerError = docker.errors.ContainerError
NotFoundError = docker.errors.NotFound
RefusedError = docker.errors.APIError


_USUAL = "unix:///var/run/docker.sock"
_ANY_VERSION = "1.41"
"""The API version with which the engine is asked for its own."""
_FIRST_PID_NAMESPACE = 0xEFFFFFFC
"""Inode of the first PID namespace, which the kernel fixes."""
TIMED_OUT = (requests.exceptions.ReadTimeout, requests.exceptions.ConnectionError)
"""The errors of a wait that has timed out: on a Unix socket it is the second."""


def options(seconds: float = CALL_SECONDS) -> dict[str, Any]:
    """The options of a connection to the engine, with enough connections for servers that are waited for."""
    return {"timeout": seconds, "max_pool_size": 64}


def connect(seconds: float = CALL_SECONDS, first: float = 5.0) -> Any:
    """The client of the running engine (a `docker.DockerClient`). Raises RuntimeUnavailableError.

    `first`: the time limit for the first answer.
    """
    # Otherwise testcontainers pulls and starts a container that cleans up after tests, but the lab's servers
    # must outlive the process that starts them.
    testcontainers_config.ryuk_disabled = True
    # It would put a company's mirror before the name of the image, which is local.
    testcontainers_config.hub_image_name_prefix = ""
    _greet(first)
    with answering():
        # Asked first, because a client that asks while it is created can't be closed if the engine hangs.
        asking = DockerClient(**options(first), version=_ANY_VERSION).client
        try:
            version = asking.api.version(api_version=False)["ApiVersion"]
        finally:
            asking.close()
        client = DockerClient(**options(seconds), version=version).client
        try:
            information = client.info()
        except BaseException:
            client.close()
            raise
    if "name=rootless" in information.get("SecurityOptions", []):
        client.close()
        raise RuntimeUnavailableError(
            "This Docker engine is rootless: its containers cannot own files as the servers need. "
            "Use the embedded runtime (`aurora-lab start --runtime embedded`)."
        )
    return client


def _greet(seconds: float) -> None:
    """Check that the engine listens. Raises RuntimeUnavailableError."""
    host = get_docker_host() or _USUAL
    if host.startswith("unix://"):
        try:
            probe.greet_engine(host.removeprefix("unix://"), seconds)
        except OSError as error:
            raise RuntimeUnavailableError(
                f"No container engine answers at {host} ({_short(error)}). {ADVICE}"
            ) from error


def another(client: Any, seconds: float) -> Any:
    """Another client of the same engine, with a longer time limit; the caller closes it."""
    with answering():
        return DockerClient(**options(seconds), version=client.api.api_version).client


def confinement(root: Path, user: str) -> dict[str, Any]:
    """The options of every container: the cluster's folder under the same path, and no privileges."""
    return {
        # A bind mount of this kind fails if the folder is missing; a volume would create an empty one.
        "mounts": [Mount(str(root), str(root), type="bind")],
        "user": user,
        "cap_drop": ["ALL"],
        # SELinux would deny a container files that aren't labeled for it.
        "security_opt": ["no-new-privileges", "label=disable"],
    }


def is_native(client: Any) -> bool:
    """Whether the engine runs this machine's kind of programs, so that an image can be made from them."""
    with answering():
        there = client.version()
    return platform.system().lower() == there.get("Os") and _machine(platform.machine()) == _machine(
        str(there.get("Arch"))
    )


def in_sight(client: Any) -> bool:
    """Whether every process in a container is also visible to this process.

    That is so if the engine runs on this kernel, and this process is in the kernel's first process namespace.
    Then a container without its process has ended, though the engine notices only a moment later.
    """
    with answering():
        there = client.version()
    try:
        first = Path("/proc/self/ns/pid").stat().st_ino == _FIRST_PID_NAMESPACE
    except OSError:
        return False
    return first and there.get("KernelVersion") == platform.release()


@contextlib.contextmanager
def answering() -> Iterator[None]:
    """Turn an engine's silence into RuntimeUnavailableError, and a refusal into RefusalError."""
    try:
        yield
    except docker.errors.APIError as error:
        raise RefusalError(reason(error)) from error
    except (requests.exceptions.ConnectionError, requests.exceptions.Timeout) as error:
        raise RuntimeUnavailableError(
            f"The container engine does not answer ({_short(error)}). {ADVICE}"
        ) from error


def remove(client: Any, container: str) -> None:
    with answering(), contextlib.suppress(RefusedError):  # it is gone, or just ending
        client.api.remove_container(container, force=True)


def reason(error: Exception) -> str:
    """The engine's message in a refusal, without the protocol around it."""
    return str(getattr(error, "explanation", None) or error).strip().rstrip(".")


def name_is_taken(said: str) -> bool:
    """Whether a refusal is about a container's name: `… by container "ID"`, or `… by ID` from Podman."""
    return "is already in use by " in said


def _machine(name: str) -> str:
    return {"x86_64": "amd64", "aarch64": "arm64"}.get(name, name)


def _short(error: BaseException) -> str:
    """The innermost cause in a few words, because these errors nest four deep."""
    text = str(error)
    for phrase in (
        "Permission denied",
        "No such file or directory",
        "Connection refused",
        "timed out",
        "reset",
    ):
        if phrase.lower() in text.lower():
            return phrase
    return text.splitlines()[0][:120] if text else type(error).__name__

"""Connects to the container engine, and turns its errors and timeouts into short messages."""

import contextlib
import platform
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import docker.errors  # type: ignore[import-not-found]
import requests.exceptions
from docker.types import Mount  # type: ignore[import-not-found]
from testcontainers.core.config import testcontainers_config
from testcontainers.core.container import DockerContainer
from testcontainers.core.docker_client import DockerClient, get_docker_host

from aurora_lab.emulator.runtime import probe
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError

CALL_TIMEOUT_SECONDS = 30.0
"""The longest wait for a response. A loaded machine needs up to 5 s to start a container."""
LABEL_PREFIX = "aurora-lab."
ENGINE_ADVICE = "Start the engine, or use the embedded runtime (`aurora-lab start --runtime embedded`)."

ContainerError = docker.errors.ContainerError
NotFoundError = docker.errors.NotFound
APIError = docker.errors.APIError

_DEFAULT_HOST = "unix:///var/run/docker.sock"
_BOOTSTRAP_API_VERSION = "1.41"
"""The API version of the first request, which asks the engine for its own API version."""
_PROC_PID_INIT_INO = 0xEFFFFFFC
"""The fixed inode number of the kernel's initial PID namespace."""
TIMEOUT_ERRORS = (requests.exceptions.ReadTimeout, requests.exceptions.ConnectionError)
"""A timeout on a Unix socket raises ConnectionError instead of ReadTimeout."""


class RequestRejectedError(RuntimeUnavailableError):
    """The container engine rejected a request."""

    def __init__(self, engine_message: str) -> None:
        super().__init__(f"The container engine rejected a request: {engine_message}.")
        self.engine_message = engine_message


def client_options(seconds: float = CALL_TIMEOUT_SECONDS) -> dict[str, Any]:
    """Return Docker client options, with a pool that is large enough to wait for many servers at once."""
    return {"timeout": seconds, "max_pool_size": 64}


def connect(seconds: float = CALL_TIMEOUT_SECONDS, ping_seconds: float = 5.0) -> Any:
    """Return a `docker.DockerClient` for the running engine. Raises RuntimeUnavailableError.

    `ping_seconds` is the timeout for the first response, and `seconds` for all others.
    """
    # Otherwise testcontainers pulls and starts Ryuk, which removes containers when their process exits. The lab's
    # servers must outlive the process that starts them.
    testcontainers_config.ryuk_disabled = True
    # A company's registry prefix must not be added to the name of a local image.
    testcontainers_config.hub_image_name_prefix = ""
    _require_engine(ping_seconds)
    with translate_errors():
        # Query the version separately. A client that queries it in its constructor can't be closed if the engine
        # hangs.
        version_client = DockerClient(**client_options(ping_seconds), version=_BOOTSTRAP_API_VERSION).client
        try:
            version = version_client.api.version(api_version=False)["ApiVersion"]
        finally:
            version_client.close()
        client = DockerClient(**client_options(seconds), version=version).client
        try:
            info = client.info()
        except BaseException:
            client.close()
            raise
    if "name=rootless" in info.get("SecurityOptions", []):
        client.close()
        raise RuntimeUnavailableError(
            "This Docker engine is rootless, so servers in its containers can't own their data files. "
            "Use the embedded runtime (`aurora-lab start --runtime embedded`)."
        )
    return client


def _require_engine(seconds: float) -> None:
    """Raise RuntimeUnavailableError unless the engine responds at its Unix socket."""
    host = get_docker_host() or _DEFAULT_HOST
    if host.startswith("unix://"):
        try:
            probe.ping_container_engine(host.removeprefix("unix://"), seconds)
        except OSError as error:
            raise RuntimeUnavailableError(
                f"No container engine answers at {host} ({_summarize_error(error)}). {ENGINE_ADVICE}"
            ) from error


def clone_client(client: Any, seconds: float) -> Any:
    """Return a second client for the same engine, with another timeout. The caller closes it."""
    with translate_errors():
        return DockerClient(**client_options(seconds), version=client.api.api_version).client


def configure_container(
    image: str, name: str, script: str, root: Path, labels: Mapping[str, object], **options: Any
) -> DockerContainer:
    """Return a container that runs a shell script without privileges, and is removed when that ends.

    The cluster's folder `root` is mounted under the same path, and becomes a label. `options` are Docker's.
    """
    container = DockerContainer(image, docker_client_kw=client_options())
    container.with_name(name).with_command(["-c", script])
    return container.with_kwargs(
        entrypoint=["/bin/sh"],
        labels={LABEL_PREFIX + key: str(value) for key, value in {**labels, "root": root}.items()},
        auto_remove=True,
        # A bind mount fails if the folder is missing, whereas a volume would create an empty one.
        mounts=[Mount(str(root), str(root), type="bind")],
        cap_drop=["ALL"],
        # SELinux would deny a container files that aren't labeled for it.
        security_opt=["no-new-privileges", "label=disable"],
        **options,
    )


def start_container(container: DockerContainer) -> str:
    """Start a container and return its id. Raises RequestRejectedError, RuntimeUnavailableError."""
    # This closes only the container object's client. The container keeps running.
    with contextlib.closing(container.get_docker_client().client), translate_errors():
        return container.start().get_container_id()


def remove_failed_container(client: Any, container: DockerContainer) -> None:
    """Remove a container that could not be started, if it was created at all."""
    with contextlib.suppress(Exception):
        client.api.remove_container(container.get_container_id(), force=True)


def list_containers(client: Any, **filters: str) -> list[dict[str, Any]]:
    """Return the engine's entries for the matching containers, running or not."""
    with translate_errors():
        return list(client.api.containers(all=True, filters=filters))


def get_label(entry: Mapping[str, Any], name: str) -> str:
    """Return one of the lab's labels from an entry in the engine's list of containers or networks."""
    return str(entry["Labels"][LABEL_PREFIX + name])


def matches_local_platform(client: Any) -> bool:
    """Whether the engine has this machine's OS and architecture, so that an image can be built from local files."""
    with translate_errors():
        engine_version = client.version()
    return platform.system().lower() == engine_version.get("Os") and _normalize_architecture(
        platform.machine()
    ) == _normalize_architecture(str(engine_version.get("Arch")))


def are_processes_visible(client: Any) -> bool:
    """Whether this process can see the processes in all containers.

    It can if the engine runs on this kernel and this process is in the initial PID namespace. In that case, a missing
    process shows that its container has exited, a moment before the engine notices.
    """
    with translate_errors():
        engine_version = client.version()
    try:
        in_initial_namespace = Path("/proc/self/ns/pid").stat().st_ino == _PROC_PID_INIT_INO
    except OSError:
        return False
    return in_initial_namespace and engine_version.get("KernelVersion") == platform.release()


@contextlib.contextmanager
def translate_errors() -> Iterator[None]:
    """Raise RuntimeUnavailableError if the engine doesn't respond, and RequestRejectedError for API errors."""
    try:
        yield
    except docker.errors.APIError as error:
        raise RequestRejectedError(api_error_message(error)) from error
    except (requests.exceptions.ConnectionError, requests.exceptions.Timeout) as error:
        raise RuntimeUnavailableError(
            f"The container engine does not answer ({_summarize_error(error)}). {ENGINE_ADVICE}"
        ) from error


@contextlib.contextmanager
def ignore_rejection() -> Iterator[None]:
    """Like `translate_errors`, but ignore API errors."""
    with translate_errors(), contextlib.suppress(APIError):
        yield


def remove_container(client: Any, container: str) -> None:
    with ignore_rejection():  # already removed, or being removed
        client.api.remove_container(container, force=True)


def api_error_message(error: Exception) -> str:
    """Return the engine's message from an API error, without the HTTP details."""
    return str(getattr(error, "explanation", None) or error).strip().rstrip(".")


def is_name_conflict(message: str) -> bool:
    """Whether the message reports a name in use. Docker says `… by container "ID"`, and Podman `… by ID`."""
    return "is already in use by " in message


def _normalize_architecture(name: str) -> str:
    return {"x86_64": "amd64", "aarch64": "arm64"}.get(name, name)


def _summarize_error(error: BaseException) -> str:
    """Return the root cause in a few words, because these errors are nested four deep."""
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

"""Chooses the runtime: the requested one, or the better one that this machine has."""

from __future__ import annotations

import os
from importlib.util import find_spec
from pathlib import Path
from typing import Literal

from aurora_lab.emulator.runtime import probe
from aurora_lab.emulator.runtime.base import Runtime, RuntimeUnavailableError

Name = Literal["auto", "embedded", "containers"]
NAMES: tuple[Name, ...] = ("auto", "embedded", "containers")
ENGINE_SECONDS = 1.0
"""How long an engine may take to answer before `auto` continues without it."""
SOCKET = Path("/var/run/docker.sock")


def choose(name: str, home_folder: Path) -> tuple[Runtime, str]:
    """The runtime, and one sentence on the reason for it.

    `auto` means containers if an engine answers within a second and has the node image, otherwise embedded.
    `containers` makes the image if it is missing. Raises RuntimeUnavailableError.
    """
    if name not in NAMES:
        raise RuntimeUnavailableError(f"There is no runtime {name!r}: use auto, embedded or containers.")
    if name == "embedded":
        return _embedded(), "embedded: asked for"
    if name == "containers":
        return _containers(home_folder), "containers: asked for"
    why_not = _why_no_containers()
    if why_not is None:
        try:
            return _containers(home_folder), "containers: an engine answers and has the node image"
        except RuntimeUnavailableError as error:
            why_not = str(error)
    try:
        return _embedded(), f"embedded: {why_not}"
    except RuntimeUnavailableError as error:
        raise RuntimeUnavailableError(f"{error} Containers cannot be used either: {why_not}") from error


def settled(name: str) -> str:
    """`embedded` if `auto` would choose it now, to check that only once; otherwise `name`."""
    return "embedded" if name == "auto" and _why_no_containers() else name


def _embedded() -> Runtime:
    from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime  # noqa: PLC0415

    return EmbeddedRuntime()


def _containers(home_folder: Path) -> Runtime:
    if not _has_client():
        raise RuntimeUnavailableError(
            "Servers in containers need the package testcontainers. Install it, or use the embedded runtime "
            "(`aurora-lab start --runtime embedded`)."
        )
    # Imported here, because a region without an engine starts half a second sooner without its client.
    from aurora_lab.emulator.runtime.containers import ContainerRuntime  # noqa: PLC0415

    return ContainerRuntime(home_folder)


def _has_client() -> bool:
    """Whether the engine's client is installed; `aurora-lab-region` comes without it."""
    return find_spec("testcontainers") is not None


def _why_no_containers() -> str | None:
    """The reason why `auto` doesn't choose containers; None if it does."""
    if not _elsewhere() and not _socket_answers():
        return "no container engine answers"
    if not _has_client():
        return "testcontainers is not installed"
    from aurora_lab.emulator.runtime import engine, image  # noqa: PLC0415

    try:
        client = engine.connect(first=ENGINE_SECONDS)
        try:
            found = image.find_image(client, image.image_name())
        finally:
            client.close()
    except RuntimeUnavailableError:
        return "no container engine answers"
    if found is None:
        return f"a container engine answers, but has no image {image.image_name()}"
    return None


def _elsewhere() -> bool:
    """Whether the user has configured another place for the engine."""
    files = (".docker/config.json", ".docker/run/docker.sock", ".testcontainers.properties")
    return bool(os.environ.get("DOCKER_HOST")) or any(
        os.access(Path.home() / file, os.R_OK) for file in files
    )


def _socket_answers() -> bool:
    try:
        probe.greet_engine(str(SOCKET), ENGINE_SECONDS)
    except OSError:
        return False
    return True

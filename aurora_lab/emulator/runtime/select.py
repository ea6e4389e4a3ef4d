"""Selects the runtime that was requested, or the one that the home has used."""

from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Literal

from aurora_lab.common.home import Home
from aurora_lab.emulator.runtime.base import Runtime, RuntimeUnavailableError
lazy from aurora_lab.emulator.runtime import container_engine, image
lazy from aurora_lab.emulator.runtime.containers import ContainerRuntime
lazy from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime

RuntimeName = Literal["auto", "embedded", "containers"]
RUNTIME_NAMES: tuple[RuntimeName, ...] = ("auto", "embedded", "containers")
ENGINE_TIMEOUT_SECONDS = 1.0
"""How long `auto` waits for a container engine to respond."""


def select_runtime(name: str, home_folder: Path) -> tuple[Runtime, str]:
    """Return the runtime, and the reason why it was selected.

    `auto` selects embedded, because other users of the machine can reach a server in a container. Only a home that
    has run containers keeps them, if an engine responds within a second and has the node image.
    `containers` builds the image if it is missing. Raises RuntimeUnavailableError.
    """
    if name not in RUNTIME_NAMES:
        raise RuntimeUnavailableError(f"There is no runtime {name!r}: use auto, embedded or containers.")
    if name == "embedded":
        return _create_embedded_runtime(), "embedded: requested when the region started"
    if name == "containers":
        return _create_container_runtime(home_folder), "containers: requested when the region started"
    is_kept = read_chosen_runtime(Home(home_folder)) == "containers"
    reason = _containers_unavailable_reason() if is_kept else "this home hasn't asked for containers"
    if reason is None:
        try:
            return _create_container_runtime(
                home_folder
            ), "containers: an engine answers and has the node image"
        except RuntimeUnavailableError as error:
            reason = str(error)
    try:
        return _create_embedded_runtime(), f"embedded: {reason}"
    except RuntimeUnavailableError as error:
        raise RuntimeUnavailableError(f"{error} Containers aren't used either: {reason}") from error


def read_chosen_runtime(home: Home) -> str:
    """Return the runtime of the home's first start, or the last one that was asked for. It is "" before any start."""
    with suppress(OSError, ValueError):
        return home.runtime_file.read_text(encoding="utf-8").strip()
    return ""


def resolve_auto_runtime(name: str) -> str:
    """Replace `auto` with `embedded` for a region in a new home."""
    return "embedded" if name == "auto" else name


def _create_embedded_runtime() -> Runtime:
    return EmbeddedRuntime()


def _create_container_runtime(home_folder: Path) -> Runtime:
    if not _has_testcontainers():
        raise RuntimeUnavailableError(
            "Servers in containers need the package testcontainers. Install it, or use the embedded runtime "
            "(`aurora-lab start --runtime embedded`)."
        )
    return ContainerRuntime(home_folder)


def _has_testcontainers() -> bool:
    """Whether testcontainers is installed. `aurora-lab-region` comes without it."""
    return find_spec("testcontainers") is not None


def _containers_unavailable_reason() -> str | None:
    """Return why `auto` can't select containers, or None if it can."""
    if not _has_testcontainers():
        return "testcontainers is not installed"
    try:
        client = container_engine.connect(ping_seconds=ENGINE_TIMEOUT_SECONDS)
        try:
            node_image = image.find_image(client, image.image_name())
        finally:
            client.close()
    except RuntimeUnavailableError:
        return "no container engine answers"
    if node_image is None:
        return f"a container engine answers, but has no image {image.image_name()}"
    return None

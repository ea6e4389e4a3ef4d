"""The strongest sandbox level: a container for each kernel, built from bind mounts of this machine's files."""

import contextlib
import json
import os
import sys
from collections.abc import Sequence
from itertools import product
from pathlib import Path
from typing import Any

from docker.types import Mount  # type: ignore[import-not-found]

from aurora_lab.emulator.runtime import container_engine
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.image import ensure_sandbox_image
from aurora_lab.emulator.runtime.processes import current_owner_id, is_owner_alive
from aurora_lab.grader.sandbox import supervisor
from aurora_lab.grader.sandbox.base import (
    ONLY_ITS_REGION,
    ResourceLimits,
    Sandbox,
    SandboxedProcess,
    SandboxError,
    SandboxJob,
    describe_exit_code,
)
from aurora_lab.grader.sandbox.paths import SYSTEM_FOLDERS, hidden_folders, visible_paths
from aurora_lab.grader.sandbox.users import lease_unused_uid

OWNER_LABEL = "aurora-lab.grading"


class ContainerSandbox(Sandbox):
    """Runs kernels in containers without a network.

    To let a kernel reach its region, the container's init process opens listeners and passes them to the grader,
    which forwards their connections.
    """

    level = "container"
    has_private_network = needs_known_ports = True
    description = f"in a container of its own, {ONLY_ITS_REGION}"

    def __init__(self) -> None:
        """Raise SandboxError or RuntimeUnavailableError without an engine for this machine's platform."""
        try:
            self._client = container_engine.connect()
        except RuntimeUnavailableError as error:  # whose advice is for a region
            raise SandboxError("no container engine answers to this user") from error
        try:
            if not container_engine.matches_local_platform(self._client):
                raise container_engine.RequestRejectedError("its platform differs from this machine's")
            self._image = ensure_sandbox_image(self._client).identifier
            _remove_orphaned_containers(self._client)
        except BaseException:
            self._client.close()
            raise
        self._user = lease_unused_uid() if os.geteuid() == 0 else None

    def start(self, job: SandboxJob) -> SandboxedProcess:
        spec_file = job.private / "inside.json"
        spec_file.write_text(json.dumps(job.as_spec(), default=os.fspath))
        spec_file.chmod(0o644)
        program = Path(supervisor.__file__).resolve()
        names = _with_aliases(visible_paths(*job.visible))
        mounts = [_bind_mount(path, read_only=True) for path in names]
        mounts += [_bind_mount(path, read_only=False) for path in job.writable]
        mounts.append(Mount("/run/inside.json", str(spec_file), type="bind", read_only=True))
        hidden = [
            name / folder.relative_to(name.resolve())
            for name, folder in product(names, hidden_folders())
            if folder.is_relative_to(name.resolve())
        ]
        uid = self._user.uid if self._user else os.geteuid()
        try:
            with container_engine.translate_errors():
                container = self._client.containers.run(
                    self._image,
                    [sys.executable, "-I", "-S", str(program), "inside", "/run/inside.json"],
                    entrypoint=[],
                    detach=True,
                    user=f"{uid}:{uid if self._user else os.getegid()}",
                    network_mode="none",
                    read_only=True,
                    mounts=mounts,
                    tmpfs={
                        "/tmp": f"mode=1777,size={job.limits.tmpfs_bytes}",
                        **dict.fromkeys(map(str, hidden), "mode=0755,size=64k"),
                    },
                    mem_limit=job.limits.memory_bytes,
                    pids_limit=4 * job.limits.processes,
                    cap_drop=["ALL"],
                    security_opt=["no-new-privileges", "label=disable"],
                    labels={OWNER_LABEL: current_owner_id()},
                )
        except RuntimeUnavailableError as error:
            raise SandboxError(str(error)) from error
        return _ContainerKernel(container, job.limits)

    def close(self) -> None:
        self._client.close()
        super().close()


class _ContainerKernel:
    def __init__(self, container: Any, limits: ResourceLimits) -> None:
        self._container = container
        self._limits = limits
        self._exit_code: int | None = None

    def is_alive(self) -> bool:
        if self._exit_code is None:
            try:
                self._container.reload()
            except container_engine.APIError:  # which includes that it is gone
                self._exit_code = 137
            else:
                state = self._container.attrs["State"]
                if state["Status"] not in ("created", "running"):
                    self._exit_code = (
                        supervisor.EXIT_MEMORY_LIMIT if state.get("OOMKilled") else int(state["ExitCode"])
                    )
        return self._exit_code is None

    def exit_reason(self) -> str:
        self.is_alive()
        return describe_exit_code(self._exit_code, self._limits)

    def cpu_seconds(self) -> float:
        return 0.0  # container engines take a second to report it

    def terminate(self) -> None:
        if self.is_alive():
            self._exit_code = 137
        with contextlib.suppress(container_engine.APIError):
            self._container.remove(force=True)


def _remove_orphaned_containers(client: Any) -> None:
    """Remove the exited containers that killed graders have left behind."""
    with container_engine.translate_errors():
        for container in client.containers.list(
            all=True, filters={"label": OWNER_LABEL}, ignore_removed=True
        ):
            if not is_owner_alive(container.labels[OWNER_LABEL]):
                with contextlib.suppress(container_engine.APIError):
                    container.remove(force=True)


def _with_aliases(visible: Sequence[Path]) -> list[Path]:
    """Replace each symbolic link, which an engine can't create, by the names that it gives to the visible paths."""
    names = [path for path in visible if not path.is_symlink()]
    for link in reversed([path for path in visible if path.is_symlink() and str(path) not in SYSTEM_FOLDERS]):
        targets = {link.resolve(), Path(os.path.normpath(link.parent / link.readlink()))}
        below = [
            link / name.relative_to(to) for name, to in product(names, targets) if name.is_relative_to(to)
        ]
        names += below or [link] * any(map(link.resolve().is_relative_to, names))
    return list(dict.fromkeys(names))


def _bind_mount(path: Path, read_only: bool) -> Any:
    return Mount(str(path), str(path.resolve()), type="bind", read_only=read_only)

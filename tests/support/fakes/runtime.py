"""A runtime that manages real files, but whose servers and tools are fakes."""

import threading
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from aurora_lab.emulator.runtime.base import BackgroundToolSpec, ServerSpec
from aurora_lab.emulator.runtime.files import ServerFiles, ServerUser
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.script import refuse


@dataclass(eq=False)
class FakeServer:
    """A server that counts as running until it is stopped or killed."""

    spec: ServerSpec
    events: list[str] = field(default_factory=list)
    frozen: bool = False
    stuck: str = ""
    health_checks: int = 0
    """How often it was measured, with or without an answer."""
    _ended: threading.Event = field(default_factory=threading.Event)

    @property
    def address(self) -> tuple[str, int]:
        return "127.0.0.1", self.spec.port

    @property
    def peer_address(self) -> tuple[str, int]:
        return self.spec.name, self.spec.port

    def is_running(self) -> bool:
        return not self._ended.is_set()

    def wait(self, seconds: float) -> bool:
        """Return early, so that the thread that watches a running server notices when its region has closed."""
        return self._ended.wait(min(seconds, 0.05))

    def stop(self, seconds: float = 30.0) -> None:
        assert seconds > 0
        self._end("stop")

    def kill(self) -> None:
        self._end("kill")

    def thaw(self) -> None:
        self.frozen = False

    def reload(self) -> None:
        self.events.append(f"reload {self.spec.name}")

    def set_resource_limits(self, _cpus: float, _memory: int) -> bool:
        return False

    def memory_bytes(self) -> int:
        return 0

    def cpu_seconds(self) -> float:
        return 0.0

    def _end(self, action: str) -> None:
        if self.is_running():
            self.events.append(f"{action} {self.spec.name}")
        self._ended.set()


@dataclass
class FakeTool:
    spec: BackgroundToolSpec
    state: str = "running"

    def is_running(self) -> bool:
        return self.state != "killed"

    def kill(self) -> None:
        self.state = "killed"

    def freeze(self) -> None:
        self.state = "frozen"

    def thaw(self) -> None:
        self.state = "running"


class FakeRuntime(ServerFiles):
    """Writes real files without flushing them. `tools` maps a tool's name to a function of its arguments."""

    name = "embedded"
    aurora_version = DEFAULT_VERSION

    def __init__(self, version: str = "17.10") -> None:
        super().__init__(ServerUser(-1, -1, drop_privileges=False))
        self.server_version = version
        self.started: list[FakeServer] = []
        self.events: list[str] = []
        self.tools: dict[str, Callable[..., str | None]] = {}
        self.tool_calls: list[SimpleNamespace] = []
        self.on_start: Callable[[ServerSpec], object] = lambda _: None
        self.flushed: list[Path] = []
        self.background_tools: dict[Path, FakeTool] = {}

    def version(self) -> str:
        return self.server_version

    def for_version(self, version: str) -> FakeRuntime:
        return FakeRuntime(version)

    def region_host(self) -> str:
        return "127.0.0.1"

    def close(self) -> None:
        """Do nothing, because there is nothing to release."""

    def old_bindir(self, old: FakeRuntime) -> str:
        return f"/postgresql-{old.version()}/bin"

    def write(self, path: Path, text: str, *, flush: bool = False) -> None:
        super().write(path, text)
        self.flushed += [path] if flush else []

    def flush(self, folder: Path, *, recursive: bool = True) -> None:  # noqa: ARG002
        assert folder.exists()
        self.flushed.append(folder)

    def run_tool(self, root: Path, name: str, *arguments: str, **options: Any) -> str:
        assert root.is_dir()
        self.tool_calls.append(SimpleNamespace(name=name, arguments=list(arguments), **options))
        if name not in self.tools:
            refuse(name)
        return self.tools[name](*arguments) or ""

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> FakeServer:
        assert seconds > 0 and spec.data.is_relative_to(spec.root) and spec.port > 0
        if running := self.find(spec):
            return running
        self.on_start(spec)
        self.started.append(FakeServer(spec, self.events))
        self.events.append(f"start {spec.name}")
        return self.started[-1]

    def find(self, spec: ServerSpec) -> FakeServer | None:
        return next(
            (each for each in self.started if each.is_running() and each.spec.data == spec.data), None
        )

    def start_background_tool(self, spec: BackgroundToolSpec) -> FakeTool:
        assert spec.folder not in self.find_background_tools(spec.root)
        self.background_tools[spec.folder] = FakeTool(spec)
        return self.background_tools[spec.folder]

    def find_background_tools(self, below: Path) -> dict[Path, FakeTool]:
        tools = list(self.background_tools.items())
        return {folder: tool for folder, tool in tools if tool.is_running() and folder.is_relative_to(below)}

    def kill_server(self, spec: ServerSpec) -> None:
        if server := self.find(spec):
            server.kill()

    def find_orphans(self, below: Path, known_names: Collection[str]) -> list[FakeServer]:
        return [
            each
            for each in self.started
            if each.is_running()
            and each.spec.data.is_relative_to(below)
            and each.spec.name not in known_names
        ]

"""Start failures that need something other than the usual retries."""

from aurora_lab.emulator.runtime.base import ServerStartError, ToolError


class PermanentStartError(ServerStartError):
    """A server rejected its options or its data. A resource that is being created fails without a retry."""


class ResourceUnavailableError(ServerStartError):
    """A server's port is taken, or its disk is full. It may start later, with the same parameters."""


class IpcLimitError(ServerStartError, ToolError):
    """A server, or a tool that runs one, reached a limit on System V objects. It starts once others are freed."""

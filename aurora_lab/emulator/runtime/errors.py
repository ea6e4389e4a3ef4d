"""Start failures that no retry can fix."""

from aurora_lab.emulator.runtime.base import ServerStartError


class PermanentStartError(ServerStartError):
    """A server rejected its options or its data. A resource that is being created fails without a retry."""

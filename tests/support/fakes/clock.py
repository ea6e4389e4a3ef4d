"""A fake clock for testing timeouts without waiting for them."""

from __future__ import annotations

from types import ModuleType

import pytest

from aurora_lab.common import timeouts


class FakeClock:
    """A clock that `sleep` advances, by at least a second. Set `load_factor` to simulate a busy machine."""

    now, load_factor = 0.0, 1.0

    def __init__(self, patch: pytest.MonkeyPatch, *modules: ModuleType) -> None:
        """Patch the clock of stall timeouts, and that of `modules`."""
        for module in (timeouts, *modules):
            patch.setattr(module, "monotonic", lambda: self.now, raising=False)
            patch.setattr(module, "sleep", self.sleep)
        patch.setattr(timeouts, "load_factor", lambda: self.load_factor)

    def sleep(self, seconds: float) -> None:
        self.now += max(1.0, seconds)

"""A clock for tests of waits: a wait of minutes takes no time."""

from __future__ import annotations

from types import ModuleType

import pytest

from aurora_lab.emulator.runtime import timeouts


class Clock:
    """A pause moves it on, by a second at least. `wanting`: how many programs want each processor."""

    now, wanting = 0.0, 1.0

    def __init__(self, patch: pytest.MonkeyPatch, *modules: ModuleType) -> None:
        """It's the clock of these modules, too."""
        for module in (timeouts, *modules):
            patch.setattr(module, "monotonic", lambda: self.now, raising=False)
            patch.setattr(module, "sleep", self.sleep)
        patch.setattr(timeouts, "load_factor", lambda: self.wanting)

    def sleep(self, seconds: float) -> None:
        self.now += max(1.0, seconds)

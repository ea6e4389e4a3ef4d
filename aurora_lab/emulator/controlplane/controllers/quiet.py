"""Whether a running cluster or RDS instance is quiet: nobody is connected, nothing is written, nothing is wrong.

A quiet cluster is measured once in a lab minute instead of each second, which its metrics need, and the region's
sessions on its servers are closed in between. A client of one of its endpoints, a request or the end of a server wakes
its worker at once. Anything else, such as a server that hangs, is found by the next measurement.
"""

from __future__ import annotations

from time import monotonic

from aurora_lab.emulator.dataplane.health_check import WalSample

STILL_SECONDS = 10.0
"""How long nothing has to happen: longer than the pauses of somebody who is at work."""
SHORTEST_SECONDS, LONGEST_SECONDS = 3.0, 6.0
"""The limits of a quiet worker's rest. For a shorter one, opening the sessions again would cost more than it saves."""
QUIET_AGAIN_SECONDS = 300.0
"""After how long a quiet cluster's storage and backup are checked all the same."""


class Quiet:
    """Any thread may call `stir`; the rest is for the worker's."""

    def __init__(self) -> None:
        self.since = monotonic()
        """When something last happened."""
        self._counted = 0.0
        """When a measurement last began that counted the servers' clients."""
        self._pulse: WalSample | None = None

    def stir(self) -> None:
        self.since = monotonic()

    def measured(self, began: float, pulse: WalSample | None, *, calm: bool, counted: bool) -> None:
        """Note a measurement of all servers. `calm`: each answered, has all of the log, and showed no client."""
        if not calm or pulse is None or pulse != self._pulse:
            self.stir()
        self._pulse = pulse
        if counted:
            self._counted = began

    def reached(self) -> bool:
        return self._counted > self.since and monotonic() - self.since >= STILL_SECONDS

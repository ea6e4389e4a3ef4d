"""Base classes for components: kinds of resources that plug servers, DNS records or a thread into a Region.

A component that needs a thread is a `Reconciler`, which runs a reconcile loop.
"""

import logging
import re
import threading
from collections.abc import Mapping, Sequence

from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.endpoints.dns import Record

log = logging.getLogger(__name__)

JOIN_TIMEOUT_SECONDS = 60.0


class Reconciler(threading.Thread):
    """A thread that calls `reconcile` whenever it is woken or its delay has passed, until it is shut down."""

    def __init__(self, name: str, retry_seconds: float) -> None:
        super().__init__(name=name, daemon=True)
        self._retry_seconds = retry_seconds
        self._wakeup = threading.Event()
        self._stopping = False

    def wake(self) -> None:
        self._wakeup.set()

    def shut_down(self) -> None:
        self._stopping = True
        self.wake()
        if self.is_alive():
            self.join(timeout=JOIN_TIMEOUT_SECONDS)

    def run(self) -> None:
        """Reconcile until the region closes. Retry a failed pass after `retry_seconds`."""
        last_error = ""
        while not self._stopping:
            self._wakeup.clear()
            delay: float | None = self._retry_seconds
            try:
                delay = self.reconcile()
                last_error = ""
            except Exception as error:
                # Log a repeated error only once. Ignore digits, because ports and process ids vary.
                previous_error = last_error
                last_error = re.sub(r"\d+", "", repr(error))
                if last_error != previous_error:
                    log.exception("%s: reconcile failed, retrying", self.name)
            self._wakeup.wait(delay)

    def reconcile(self) -> float | None:
        """Run one pass. Return the seconds until the next one, or None to sleep until woken."""
        raise NotImplementedError


class Actions:
    """Base class for API actions: one method per action, named as in the AWS CLI."""

    def __init__(self, region: RegionState) -> None:
        self.region = region


class Component:
    """A kind of resource that plugs into a Region. Any thread may call its methods.

    Each Region has one instance of every class listed in `controlplane/components.py`.
    """

    def __init__(self, region: RegionState) -> None:
        self.region = region

    def open(self) -> None:
        """Resume the component's resources from the state file."""

    def close(self, stop_servers: bool) -> None:
        """Release everything and, with `stop_servers`, stop the component's servers."""

    def server_ports(self) -> Mapping[str, int]:
        """Return the ports of the component's own servers by resource id, so that they aren't mistaken for orphans."""
        return {}

    def dns_records(self) -> Mapping[str, Record]:
        """Return the component's host names and their current targets."""
        return {}

    def redirect_dns_records(self, records: Mapping[str, Record]) -> Mapping[str, Record]:
        """Return all `records`, redirecting those whose connections must pass through this component."""
        return records

    def backend_addresses(self) -> Sequence[tuple[str, int]]:
        """Return the addresses, other than DB instances, to which the router may forward connections."""
        return ()


class ReconcilingComponent(Reconciler, Component):
    """A component that runs a reconcile loop in its own thread."""

    def __init__(self, region: RegionState, name: str, retry_seconds: float) -> None:
        Reconciler.__init__(self, name, retry_seconds)
        Component.__init__(self, region)

    def open(self) -> None:
        self.start()

    def close(self, stop_servers: bool) -> None:  # noqa: ARG002 - unused: this base class has no servers
        self.shut_down()

"""Fixtures for real regions that tests share, on each runtime that this machine has."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.select import select_runtime
from support.live.proxies import temporary_proxy
from support.live.region import (
    FAST_CLOCK_SCALE,
    LocalRegion,
    delete_clusters,
    delete_rds_instances,
    start_local_region,
)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Attach the region's diagnostics to a failure report, because its files are deleted at the end of the run."""
    report = yield
    if call.when == "call" and report.failed and isinstance(item, pytest.Function):
        regions = {id(value): value for value in item.funcargs.values() if isinstance(value, LocalRegion)}
        report.sections += [("the region", region.diagnostics()) for region in regions.values()]
    return report


class SharedRegion:
    """A region that tests use in turn.

    If the cleanup after a test fails, the region is stopped and the next test gets a new one. A test that breaks the
    region therefore doesn't fail the tests after it.
    """

    def __init__(self, runtime: str, scale: float = 10.0) -> None:
        self._runtime = runtime
        self._scale = scale
        self._exit_stack = ExitStack()
        self._region: LocalRegion | None = None

    @contextmanager
    def lease(self) -> Iterator[LocalRegion]:
        """Yield the region to one test, then delete the clusters and RDS instances that the test has left."""
        if self._region is None:
            self._region = self._exit_stack.enter_context(start_local_region(self._runtime, self._scale))
        yield self._region
        try:
            delete_clusters(self._region)
            delete_rds_instances(self._region)
        except BaseException:
            print(self._region.diagnostics())
            self.close()
            raise

    def close(self) -> None:
        self._region = None
        self._exit_stack.close()


@pytest.fixture(scope="session")
def _embedded_region() -> Iterator[SharedRegion]:
    shared = SharedRegion("embedded")
    yield shared
    shared.close()


@pytest.fixture(scope="session")
def _containers_region() -> Iterator[SharedRegion]:
    """The shared region on containers. Skips the test if there is no container engine."""
    try:
        runtime, _ = select_runtime("containers", Path("/nowhere"))
    except RuntimeUnavailableError as error:
        pytest.skip(f"containers cannot run here: {error}")
    runtime.close()
    shared = SharedRegion("containers")
    yield shared
    shared.close()


@pytest.fixture
def embedded_region(_embedded_region: SharedRegion) -> Iterator[LocalRegion]:
    """The shared region on the embedded runtime, cleaned up after the test."""
    with _embedded_region.lease() as region:
        yield region


@pytest.fixture
def containers_region(_containers_region: SharedRegion) -> Iterator[LocalRegion]:
    """The shared region on containers, cleaned up after the test."""
    with _containers_region.lease() as region:
        yield region


@pytest.fixture(scope="session")
def _fast_clock_region() -> Iterator[SharedRegion]:
    shared = SharedRegion("embedded", FAST_CLOCK_SCALE)
    yield shared
    shared.close()


@pytest.fixture
def fast_clock_region(_fast_clock_region: SharedRegion) -> Iterator[LocalRegion]:
    """A shared region in which five lab minutes take one second, cleaned up after the test."""
    with _fast_clock_region.lease() as region:
        yield region


@pytest.fixture
def region(request: pytest.FixtureRequest) -> LocalRegion:
    """The shared region on the embedded runtime, or on each runtime if the test is marked `on_each_runtime`."""
    selected = request.getfixturevalue(f"{getattr(request, 'param', 'embedded')}_region")
    assert isinstance(selected, LocalRegion)
    return selected


@pytest.fixture
def proxied(region: LocalRegion) -> Iterator[tuple[str, str]]:
    """The identifier of a cluster with a reader, and the endpoint of a proxy in front of it."""
    cluster = region.create_cluster(instances=2)
    with temporary_proxy(region, DBClusterIdentifiers=[cluster]) as endpoint:
        yield cluster, endpoint

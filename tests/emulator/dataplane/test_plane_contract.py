"""Contract tests: `FakePlane` and `FakeRuntime` must pass the same tests as the real plane and runtime."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    NotReachableError,
    NotTheWriterError,
)
from aurora_lab.emulator.runtime.base import Runtime
from support.fakes.planes import FakePlane
from support.fakes.runtime import FakeRuntime
from support.fixtures.runtime import make_server_factory
from support.live.cluster import DATABASE, MASTER

pytestmark = pytest.mark.extended

ONE, TWO = InstanceSpec("one", "db-ONE", 1), InstanceSpec("two", "db-TWO", 2)
PlaneWithInstances = tuple[PostgreSqlPlane | FakePlane, InstanceSpec, InstanceSpec]


@pytest.fixture(params=["real", "fake"])
def stopped_cluster(request: pytest.FixtureRequest) -> Iterator[PlaneWithInstances]:
    """A plane with a volume, and two instances that haven't been started."""
    if request.param == "fake":
        plane = FakePlane()
        plane.create_volume(MASTER, DATABASE)
        yield plane, ONE, TWO
        return
    with request.getfixturevalue("embedded_cluster_factory").cluster() as cluster:
        cluster.plane.create_volume(MASTER, DATABASE)
        yield cluster.plane, cluster.one, cluster.two


def test_reader_needs_running_writer_and_second_writer_is_rejected(
    stopped_cluster: PlaneWithInstances,
) -> None:
    plane, one, two = stopped_cluster
    assert not plane.is_running(one.resource_id)
    with pytest.raises(NotTheWriterError):
        plane.start_reader(two, one)
    plane.start_writer(one)
    plane.start_reader(two, one)
    assert plane.is_running(one.resource_id)
    assert [plane.measure(each.resource_id).in_recovery for each in (one, two)] == [False, True]
    with pytest.raises(NotTheWriterError):
        plane.start_writer(two)
    plane.stop(one.resource_id)
    plane.stop(two.resource_id)
    with pytest.raises(NotReachableError):
        plane.start_reader(two, one)


def test_promoted_reader_becomes_writer_and_old_writer_rejoins_as_reader(
    stopped_cluster: PlaneWithInstances,
) -> None:
    plane, one, two = stopped_cluster
    plane.start_writer(one)
    plane.start_reader(two, one)
    server = plane.find_server(one.resource_id)
    assert server is not None
    plane.kill(one.resource_id)
    assert server.wait(5.0)
    plane.promote(two, one)
    assert plane.promoted_successor() is None
    assert not plane.measure(two.resource_id).in_recovery
    plane.start_reader(one, two)
    assert plane.measure(one.resource_id).in_recovery


def test_frozen_instance_is_running_but_unreachable_until_thawed(stopped_cluster: PlaneWithInstances) -> None:
    plane, one, _ = stopped_cluster
    plane.start_writer(one)
    plane.freeze(one.resource_id)
    assert plane.is_running(one.resource_id)
    with pytest.raises(NotReachableError):
        plane.measure(one.resource_id)
    plane.thaw(one.resource_id)
    assert not plane.measure(one.resource_id).in_recovery


def test_volume_survives_instance_removal_but_not_cluster_deletion(
    stopped_cluster: PlaneWithInstances, tmp_path: Path
) -> None:
    plane, one, two = stopped_cluster
    plane.start_writer(one)
    plane.remove(one.resource_id, keep_volume=True)
    assert plane.find_server(one.resource_id) is None
    plane.start_writer(two)
    assert not plane.measure(two.resource_id).in_recovery
    plane.delete()
    assert not plane.is_running(two.resource_id)
    with pytest.raises((ClusterError, OSError)):
        plane.export_image(tmp_path / "image")
    with pytest.raises((ClusterError, OSError)):
        plane.start_writer(one)


@pytest.mark.parametrize("is_fake", [False, True], ids=["real", "fake"])
def test_runtime_finds_a_server_only_while_it_runs(
    embedded_runtime: Runtime, server_folder: Path, template_data_dir: Path, is_fake: bool
) -> None:
    with make_server_factory(embedded_runtime, server_folder, template_data_dir) as factory:
        runtime, spec = FakeRuntime() if is_fake else embedded_runtime, factory.prepare_primary()
        assert runtime.find(spec) is None
        server = runtime.start(spec)
        assert runtime.find(spec).address == runtime.start(spec).address == server.address
        assert [orphan.spec.name for orphan in runtime.find_orphans(spec.root, ())] == [spec.name]
        assert runtime.find_orphans(spec.root, [spec.name]) == []
        runtime.kill_server(spec)
        assert (server.is_running(), runtime.find(spec), runtime.find_orphans(spec.root, ())) == (
            False,
            None,
            [],
        )

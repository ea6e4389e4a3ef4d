"""Tests what `Lease.measure` reports, on a simulated cluster and program."""

import math
from contextlib import ExitStack

import pytest

from aurora_lab.testing.cluster import Login
from aurora_lab.testing.leasing import lease as lease_module
from aurora_lab.testing.leasing import local
from support.fakes.drill import TICK, Worker, World
from support.fakes.script import patch_imports


@pytest.fixture
def start(monkeypatch):
    """Start a program with one worker, and return the world and a lease in it."""

    def start(worker):
        world = World(monkeypatch, [worker])
        world.login = Login("app", "secret")
        world.endpoint = world.reader_endpoint = "shop"
        world.install(monkeypatch, lease_module)
        patch_imports(monkeypatch, local, create_recorder=lambda cluster: cluster.recorder)
        world.program.start()
        return world, local.LocalLease(world, {"shop": ("127.0.0.1", 1)}, ExitStack())

    return start


def go_down(world, seconds):
    world.sessions.clear()
    world.down_until = world.now + seconds


def test_without_an_outage_only_refusals_inside_the_block_count(start):
    world, lease = start(Worker(interval=0.5))
    world.recorder.refused_writes = 5
    with lease.measure() as results:
        world.recorder.refused_writes += 2
        world.recorder.refused_logins += 9
        world.sleep(2)
    assert results == {"away": TICK, "gap": 0.5, "refused": 2}
    assert not world.probe.is_up, "the probe is closed"


@pytest.mark.parametrize("block_seconds", [2 + TICK, 4], ids=["ends before the next write", "ends after it"])
def test_gap_lasts_until_the_programs_first_write_after_the_outage(start, block_seconds):
    world, lease = start(Worker())
    with lease.measure() as results:
        world.sleep(1)
        go_down(world, 2)
        world.program.workers[0].next_at = world.now + 3
        world.sleep(block_seconds)
    assert results == {"away": 2 + TICK, "gap": 3 + TICK, "refused": 0}


def test_gap_is_infinite_if_the_program_never_writes_again(start):
    world, lease = start(Worker(on_error=lambda _worker, _world: None))
    with lease.measure() as results:
        world.sleep(1)
        go_down(world, 2)
        world.sleep(3)
    assert results == {"away": 2 + TICK, "gap": math.inf, "refused": 0}


def test_outage_that_is_not_over_is_measured_until_the_end_of_the_block(start):
    world, lease = start(Worker())
    with lease.measure() as results:
        world.sleep(1)
        go_down(world, 100)
        world.sleep(3)
    assert results == {"away": 3, "gap": 3, "refused": 0}


def test_measurement_does_not_begin_while_the_database_is_down(start):
    world, lease = start(Worker())
    go_down(world, 100)
    with pytest.raises(TimeoutError, match="30 s: the database accepts writes"), lease.measure():
        pass

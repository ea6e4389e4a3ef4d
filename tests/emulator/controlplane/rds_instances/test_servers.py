"""How an RDS instance copes with servers that don't start or don't accept a parameter, on fake servers."""

import socket

import pytest

from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, instance_server_ports
from aurora_lab.emulator.dataplane.types import ParameterError
from aurora_lab.emulator.runtime.base import ServerStartError
from support.fakes.health_checks import speed_up_health_checks
from support.fakes.planes import FakeRdsPlane
from support.fakes.region import start_fake_region
from support.waiting import eventually


@pytest.fixture
def region(tmp_path, monkeypatch):
    speed_up_health_checks(monkeypatch)
    with start_fake_region(tmp_path) as region:
        yield region


def test_primary_and_standby_get_new_ports_if_they_do_not_start(region, monkeypatch):
    taken_ports = {}

    def fail_once(start):
        def start_server(plane, spec, *others):
            if spec.name not in taken_ports:
                taken_ports[spec.name] = spec.port
                raise ServerStartError("Address already in use")
            return start(plane, spec, *others)

        return start_server

    for name in ("start_writer", "start_reader"):
        monkeypatch.setattr(FakeRdsPlane, name, fail_once(getattr(FakeRdsPlane, name)))
    region.create_rds_instance(MultiAZ=True)
    private = region.store.get(INSTANCE, "pg")["_lab"]
    assert taken_ports[private["server"].lower()] != private["port"]
    assert taken_ports[private["standby"]["resource"].lower()] != private["standby"]["port"]
    assert None not in (private["port"], private["standby"]["port"])


@pytest.mark.parametrize("server", [0, 1], ids=["primary", "standby"])
def test_port_taken_while_the_region_was_stopped_is_reassigned_when_it_opens(tmp_path, server):
    with start_fake_region(tmp_path) as region:
        region.create_rds_instance(MultiAZ=True)
        old = list(instance_server_ports(region.store.get(INSTANCE, "pg")).values())
    with socket.create_server(("127.0.0.1", old[server])), start_fake_region(tmp_path) as region:
        new = instance_server_ports(region.store.get(INSTANCE, "pg")).values()
        assert set(old) - set(new) == {old[server]}


def test_rejected_parameter_is_reported_until_it_is_corrected(region, monkeypatch):
    def apply_parameters(_plane, spec):
        if spec.parameters.get("work_mem") == "1234":
            raise ParameterError("invalid value")
        return frozenset()

    def set_work_mem(value, status):
        setting = {"ParameterName": "work_mem", "ParameterValue": value, "ApplyMethod": "immediate"}
        region.rds("ModifyDBParameterGroup", **group, Parameters=[setting])
        eventually(
            lambda: (
                region.describe_instance()["DBParameterGroups"] == [group | {"ParameterApplyStatus": status}]
            ),
            f"the group is {status}",
        )

    group = {"DBParameterGroupName": "mine"}
    region.rds("CreateDBParameterGroup", **group, DBParameterGroupFamily="postgres17", Description="a")
    region.create_rds_instance(**group)
    monkeypatch.setattr(FakeRdsPlane, "apply_parameters", apply_parameters)
    set_work_mem("1234", "failed-to-apply")
    set_work_mem("4321", "in-sync")

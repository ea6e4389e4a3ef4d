import pytest
import time_machine

from aurora_lab.emulator.controlplane.store import Store
from support.fakes.alarm_region import START, AlarmRegion


@pytest.fixture
def cloudwatch(served_region):
    return served_region.boto_client("cloudwatch")


@pytest.fixture
def alarms(tmp_path):
    store = Store(tmp_path / "region.sqlite3", flush=False)
    with time_machine.travel(START, tick=False) as traveller:
        yield AlarmRegion(store, traveller)
    store.close()

import pytest
import time_machine

from support.fakes.alarms import START, Alarms


@pytest.fixture
def cloudwatch(served_region):
    return served_region.boto_client("cloudwatch")


@pytest.fixture
def alarms(idle_region):
    with time_machine.travel(START, tick=False) as traveller:
        yield Alarms(idle_region, traveller)

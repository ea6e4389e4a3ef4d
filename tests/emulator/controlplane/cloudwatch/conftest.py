import pytest


@pytest.fixture
def cloudwatch(served_region):
    return served_region.boto_client("cloudwatch")

import pytest

from support.fakes.proxied_database import start_proxied_database


@pytest.fixture
def fake_proxy():
    with start_proxied_database() as database:
        yield database

"""The stub of a region for tests of the server and its extensions."""

from collections.abc import Iterator

import pytest

from aurora_lab.common.home import Home
from support.fakes.lab_api import StubLabApi, serve_stub_lab_api


@pytest.fixture
def region(home: Home) -> Iterator[StubLabApi]:
    with serve_stub_lab_api(home) as lab_api:
        yield lab_api

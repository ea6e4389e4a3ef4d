import logging
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.fakes.served_region import RestartableRegion


@pytest.fixture
def restartable(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> Iterator[RestartableRegion]:
    """The test also fails if a record couldn't be restored."""
    region = RestartableRegion(tmp_path)
    yield region
    region.close()
    assert [item.getMessage() for item in caplog.get_records("call") if item.levelno >= logging.ERROR] == []

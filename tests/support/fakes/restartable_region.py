"""A served fake region that a test can restart, to compare what the supporting services answer before and after."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from support.fakes.served_region import start_served_region


class RestartableRegion:
    def __init__(self, folder: Path) -> None:
        self._folder, self._stack = folder, ExitStack()
        self._start()

    def _start(self) -> None:
        self.served = self._stack.enter_context(start_served_region(self._folder))
        self.region = self.served.region
        self._clients: dict[tuple[str, str], Any] = {}

    def client(self, service: str, region: str = "us-west-2") -> Any:
        if (service, region) not in self._clients:
            self._clients[service, region] = self.served.boto_client(service, region)
        return self._clients[service, region]

    def close(self) -> None:
        self._stack.close()

    def restart(self) -> None:
        """Start again with empty backends. Nothing is saved on the way out, so this is like a kill."""
        self.close()
        self._start()

    def assert_survives_restart(self, describe: Callable[[], Any]) -> None:
        before = _without_metadata(describe())
        self.restart()
        after = _without_metadata(describe())
        assert after == before, next(
            (f"{old} != {new}" for old, new in zip(before, after, strict=True) if old != new)
        )


def _without_metadata(responses: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [{name: value for name, value in item.items() if name != "ResponseMetadata"} for item in responses]


@pytest.fixture
def restartable(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> Iterator[RestartableRegion]:
    """The test also fails if a record couldn't be restored."""
    region = RestartableRegion(tmp_path)
    yield region
    region.close()
    assert [item.getMessage() for item in caplog.get_records("call") if item.levelno >= logging.ERROR] == []

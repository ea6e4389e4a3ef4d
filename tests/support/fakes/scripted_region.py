"""A region as its clients see it: a home, and scripted responses of the AWS APIs and the lab API."""

from pathlib import Path
from typing import Any

import boto3
import pytest

from aurora_lab.common.home import DEFAULT_REGION, Home, RegionInfo
from aurora_lab.emulator.client import client
from aurora_lab.testing import temporary_region
from support.fakes.aws import FakeAws
from support.fakes.lab_api import StubLabApi
from support.fakes.script import patch_everywhere

UNUSED_PID = 1 << 23
"""Higher than any system's process ids."""
REGION_INFO = RegionInfo(UNUSED_PID, 9, "127.0.0.1", 5499, "token", DEFAULT_REGION, "embedded")
REGION_DOWN = client.RegionError("The region is not running.")


class ScriptedRegion:
    def __init__(self, patch: pytest.MonkeyPatch, folder: Path) -> None:
        self.home = Home(folder / "home", folder / "data")
        for path in (self.home.folder, self.home.data):
            path.mkdir(exist_ok=True)
        self.home.write_info(REGION_INFO)
        self.changes: list[Any] = []
        """The calls of both APIs that change something, in order."""
        self.aws = FakeAws(self.changes)
        self.lab = StubLabApi(self.changes)
        patch_everywhere(patch, boto3, client=self.aws.client)
        patch_everywhere(patch, client, call_lab_api=self._call_lab_api)
        patch.setattr(
            temporary_region, "_cached_client", lambda service, name, _url: self.aws.client(service, name)
        )

    def _call_lab_api(self, home: Home, route: str, body: Any = None, seconds: float = 1) -> Any:
        assert (home.folder, seconds > 0) == (self.home.folder, True)
        return self.lab.respond(route, body)

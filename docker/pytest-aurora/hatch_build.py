"""Puts the fixtures into what is built, with the wheel of aurora-lab-region, which they install when first used.

With that wheel inside, both are always of one commit, wherever they were installed from. A source archive has the
region's source in `region/`; in a clone, it's the folder beside this one.
"""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.builders.wheel import WheelBuilder

OF_THE_REGION = ("pyproject.toml", "README.md", "hatch_build.py", "aurora_lab_region.pth")


class Package(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:  # noqa: ARG002 - hatchling's interface
        here, included = Path(self.root), build_data["force_include"]
        region = top = here / "region"
        if not region.is_dir():
            region, top = here.parent / "region", here.parents[1]
        self._folder = tempfile.mkdtemp()
        if self.target_name == "sdist":
            files = [*(region / name for name in OF_THE_REGION), top / "aurora_lab", top / "LICENSE"]
            included |= {str(file): f"region/{file.name}" for file in files}
            return
        (wheel,) = WheelBuilder(str(region)).build(directory=self._folder, versions=["standard"])
        source = (top / "aurora_lab/testing/fixtures").glob("*.py")
        files = [*source, Path(wheel), top / "aurora_lab/py.typed", top / "LICENSE"]
        included |= {str(file): f"pytest_aurora/{file.name}" for file in files}

    def finalize(self, *_: Any) -> None:
        shutil.rmtree(self._folder)

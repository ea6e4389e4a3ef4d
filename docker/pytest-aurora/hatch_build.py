"""A build hook that adds the fixtures and the wheel of aurora-lab-region, which they install on first use.

Bundling the wheel keeps both at the same commit, wherever they are installed from. An sdist has the region's source
in `region/`. In a clone, it is in the sibling folder.
"""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.builders.wheel import WheelBuilder

REGION_PROJECT_FILES = ("pyproject.toml", "README.md", "hatch_build.py", "aurora_lab_region.pth")


class BundleRegionHook(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:  # noqa: ARG002 - hatchling's interface
        project_root, included = Path(self.root), build_data["force_include"]
        region_project = source_root = project_root / "region"
        if not region_project.is_dir():
            region_project, source_root = project_root.parent / "region", project_root.parents[1]
        self._folder = tempfile.mkdtemp()
        if self.target_name == "sdist":
            files = [
                *(region_project / name for name in REGION_PROJECT_FILES),
                source_root / "aurora_lab",
                source_root / "LICENSE",
            ]
            included |= {str(file): f"region/{file.name}" for file in files}
            return
        (wheel,) = WheelBuilder(str(region_project)).build(directory=self._folder, versions=["standard"])
        source = (source_root / "aurora_lab/testing/fixtures").glob("*.py")
        files = [*source, Path(wheel), source_root / "aurora_lab/py.typed", source_root / "LICENSE"]
        included |= {str(file): f"pytest_aurora/{file.name}" for file in files}

    def finalize(self, *_: Any) -> None:
        shutil.rmtree(self._folder)

"""A build hook that adds `aurora_lab`, which is next to this file in an sdist and two folders up in a clone."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

TARGET_PREFIXES = {"sdist": "", "wheel": "aurora_lab_region/"}
"""A wheel has the package in a separate folder, which the .pth file appends to Python's path.

Its files therefore never mix with those of `aurora-lab` in the same environment. Python finds those first, and either
distribution can be uninstalled.
"""


class IncludePackageHook(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:  # noqa: ARG002 - hatchling's interface
        project_root = Path(self.root)
        source_root = project_root if (project_root / "aurora_lab").is_dir() else project_root.parents[1]
        for name in ("aurora_lab", "LICENSE"):
            build_data["force_include"][str(source_root / name)] = TARGET_PREFIXES[self.target_name] + name

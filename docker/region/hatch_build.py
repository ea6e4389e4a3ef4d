"""A build hook that adds the region's part of `aurora_lab`.

The package is next to this file in an sdist, and two folders up in a clone.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from pathspec import GitIgnoreSpec

TARGET_PREFIXES = {"sdist": "", "wheel": "aurora_lab_region/"}
"""A wheel has the package in a separate folder, which the .pth file appends to Python's path.

Its files therefore never mix with those of `aurora-lab` in the same environment. Python finds those first, and either
distribution can be uninstalled.
"""


class IncludePackageHook(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:  # noqa: ARG002 - hatchling's interface
        project_root = Path(self.root)
        source_root = project_root if (project_root / "aurora_lab").is_dir() else project_root.parents[1]
        package = source_root / "aurora_lab"
        left_out = GitIgnoreSpec.from_lines(self.config["leave-out"])
        files = [
            file
            for file in sorted(package.rglob("*"))
            if file.is_file() and not left_out.match_file(file.relative_to(package))
        ]
        for file in (*files, source_root / "LICENSE"):
            target = TARGET_PREFIXES[self.target_name] + file.relative_to(source_root).as_posix()
            build_data["force_include"][str(file)] = target

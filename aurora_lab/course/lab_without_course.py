"""What `from aurora_lab import lab` does in `aurora-lab-region`, which lacks the course's dependencies."""

import os
from typing import NoReturn

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.kernel.kernel_connection import connect_to_region


class LabWithoutCourse:
    """Stands in for `lab`, and says why it has no helpers."""

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(f"`lab.{name}` needs the course. To add it: pip install PATH_TO_CLONE")


def connect_without_course() -> LabWithoutCourse:
    """Connect this process to the region, so that any driver resolves its endpoints. Raises RegionError."""
    connect_to_region(Home(default_home()), os.environ)
    return LabWithoutCourse()

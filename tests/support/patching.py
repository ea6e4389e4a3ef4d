"""Replaces a function for all of the lab's modules, however they have imported it."""

from __future__ import annotations

import sys
from types import ModuleType

import pytest


def patch_everywhere(patch: pytest.MonkeyPatch, source: ModuleType, name: str, fake: object) -> None:
    """Replace `source.name`, and the copies that `from source import name` has made in `aurora_lab`."""
    original = getattr(source, name)
    for module_name, module in sys.modules.copy().items():
        if module_name.startswith("aurora_lab.") and vars(module).get(name) is original:
            patch.setattr(module, name, fake)
    patch.setattr(source, name, fake)

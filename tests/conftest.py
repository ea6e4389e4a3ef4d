"""Loads the plugins and the shared fixtures of `support/`, after installing what they need.

uv's `default-groups` would give every learner those packages, too. See `support/dev_group.py`.
"""

import pkgutil

import pytest

from support import ROOT, fixtures
from support.dev_group import install_dev_group

PLUGINS = ("scheduling", "selection", "process", "leaks", "terraform_lessons")


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    """This hook runs before pytest rejects unknown options, such as those of pytest-xdist."""
    install_dev_group(ROOT, pluginmanager)
    for name in PLUGINS:
        pluginmanager.import_plugin(f"support.plugins.{name}")
    for module in pkgutil.iter_modules(fixtures.__path__, f"{fixtures.__name__}."):
        pluginmanager.import_plugin(module.name)
    parser.addoption(
        "--record", action="store_true", help="save what the lessons' checks see, and the expected outputs"
    )

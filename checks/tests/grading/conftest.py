"""Fixtures for the grader's tests."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest

from aurora_lab.grader.forked import SharedResources, sharing


@pytest.fixture(scope="session")
def grader_secret() -> tuple[str, str]:
    """The name and value of a variable in the grader's environment that submissions must not see."""
    return "AURORA_LAB_TEST_TOKEN", "only-the-grader-may-know-4711"


@pytest.fixture(scope="session")
def shared_fork_server(grader_secret: tuple[str, str]) -> Iterator[SharedResources]:
    """A fork server and a template, created with the secret in the environment."""
    name, value = grader_secret
    os.environ[name] = value
    try:
        with sharing("embedded") as resources:
            yield resources
    finally:
        del os.environ[name]

"""The class service, and two of its learners."""

import pytest

from support.course.class_service import Learner, run_class_service


@pytest.fixture
def service(tmp_path, monkeypatch):
    with run_class_service(tmp_path, monkeypatch) as running:
        yield running


@pytest.fixture
def ann(tmp_path):
    return Learner(tmp_path, "ann")


@pytest.fixture
def bo(tmp_path):
    return Learner(tmp_path, "bo")

"""Tests that during a teacher's visit, each file has one writer."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from tornado.web import HTTPError

from aurora_lab.course.formats import notebooks
from aurora_lab.course.records.lesson_record import LessonRecord

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(
    ("user", "method", "path", "is_allowed"),
    [
        ("ann", "PUT", "00.ipynb", True),
        ("teacher", "PUT", "00.ipynb", False),
        ("teacher", "DELETE", "00.ipynb", False),
        ("teacher", "PATCH", "worker.py", False),
        ("teacher", "PUT", "a/00.teacher-2.ipynb", True),
        ("ann", "PUT", "00.teacher.ipynb", False),
        ("ann", "DELETE", "00.teacher.ipynb", True),
    ],
)
def test_only_a_files_own_writer_changes_it(monkeypatch, user, method, path, is_allowed):
    from aurora_lab.workshop.visits import OneWriterAuthorizer  # slow to import

    monkeypatch.setenv("JUPYTERHUB_USER", "ann")
    handler = SimpleNamespace(request=SimpleNamespace(method=method, path=f"/user/ann/api/contents/{path}"))
    arguments = (handler, SimpleNamespace(username=user))
    assert OneWriterAuthorizer().is_authorized(*arguments, "read", "contents")
    if is_allowed:
        assert OneWriterAuthorizer().is_authorized(*arguments, "write", "contents")
    else:
        with pytest.raises(HTTPError, match="copy"):
            OneWriterAuthorizer().is_authorized(*arguments, "write", "contents")


def test_each_visit_gets_a_new_copy_at_the_learners_exercise(ann):
    LessonRecord(ann.home, "00").record_failure("00.3", "no-instance")
    for end in ("", "-2"):
        ann.reporter.prepare_visit()
        assert ann.reporter.teachers_copy == f"00_start_here.teacher{end}.ipynb"
    copy = notebooks.read(ann.workspace / ann.reporter.teachers_copy)
    assert (copy.metadata.aurora_lab.visit, copy.cells) == ("00.3", notebooks.read(ann.notebook).cells)

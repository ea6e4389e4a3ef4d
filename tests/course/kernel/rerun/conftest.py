import sys
from types import SimpleNamespace

import pytest

from support.fakes.lesson_region import start_lesson_region


@pytest.fixture
def in_process_kernels(monkeypatch):
    monkeypatch.setattr("aurora_lab.course.kernel.rerun.runner.connect_to_region", lambda *_: None)
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])  # An IPython shell replaces it.
    for module in ("interactiveshell", "history", "magics.script"):
        monkeypatch.setattr(f"IPython.core.{module}.atexit", SimpleNamespace(register=lambda *_: None))
    monkeypatch.setattr("aurora_lab.emulator.controlplane.savepoints.storage.MIN_FREE_BYTES", 0)


@pytest.fixture
def lab(tmp_path, in_process_kernels):  # noqa: ARG001
    with start_lesson_region(tmp_path / "home") as region:
        yield region

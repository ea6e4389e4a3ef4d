"""Tests that mypy catches a misspelled field of a stored document."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from support import ROOT
from support.scripts.generate_shapes import STUB_FILE, generate_stub

CODE_WITH_TYPOS = """
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, Cluster
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE
from aurora_lab.emulator.controlplane.store import Store


def right(store: Store, cluster: Cluster) -> None:
    assert cluster["EngineVersion"] and cluster["_lab"]["writer"]
    for instance in store.all(INSTANCE):
        assert instance["Endpoint"]["Port"] and instance["_lab"]["port"]


def wrong(store: Store, cluster: Cluster) -> None:
    cluster["EngineVersoin"]  # public
    cluster["_lab"]["writter"]  # private
    cluster["_lab"]["standby"]  # of an RDS instance
    cluster["DBInstanceClas"]  # nobody's
    store.view(INSTANCE)["shop-1"]["Endpoint"]["Prot"]  # nested
    store.put(CLUSTER, "shop", store.all(INSTANCE)[0])  # another kind
    for instance in store.all(INSTANCE):
        instance.get("DBInstanceStatus", "").upper()
        instance["_lab"]["epoch"]  # of a cluster
"""


def test_generated_shapes_stub_is_up_to_date() -> None:
    assert STUB_FILE.read_text(encoding="utf-8") == generate_stub(), (
        "run tests/support/scripts/generate_shapes.py"
    )


@pytest.mark.slow
def test_mypy_reports_each_misspelled_document_field(tmp_path: Path) -> None:
    file = tmp_path / "slips.py"
    file.write_text(CODE_WITH_TYPOS, encoding="utf-8")
    call = [sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent", file]
    output = subprocess.run(call, cwd=ROOT, capture_output=True, text=True, check=False, timeout=240).stdout
    expected_lines = {number for number, line in enumerate(CODE_WITH_TYPOS.splitlines(), 1) if "  # " in line}
    assert {int(line) for line in re.findall(r"slips\.py:(\d+): error", output)} == expected_lines, output

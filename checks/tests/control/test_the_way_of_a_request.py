"""Whoever follows a request through the code has to open few files."""

from __future__ import annotations

import threading
from pathlib import Path
from types import FrameType

import aurora_lab
from support.fakes.served_region import start_served_region

PACKAGE = str(Path(aurora_lab.__file__).parent)
MOST_FILES = 30


def test_a_new_instance_is_answered_in_thirty_files(tmp_path: Path) -> None:
    opened: set[str] = set()
    noting = False

    def note(frame: FrameType, event: str, _argument: object) -> None:
        name = frame.f_code.co_filename
        answering = noting and threading.current_thread().name.startswith("waitress")
        if answering and event == "call" and name.startswith(PACKAGE):
            opened.add(name.removeprefix(PACKAGE))

    before = threading.getprofile()
    threading.setprofile(note)
    try:
        with start_served_region(tmp_path) as served:
            engine = {"DBClusterIdentifier": "a", "Engine": "aurora-postgresql"}
            served.rds.create_db_cluster(**engine, MasterUsername="me", MasterUserPassword="first-steps-1")
            served.region.wait_for_status("a")
            noting = True
            served.rds.create_db_instance(
                **engine, DBInstanceIdentifier="a-1", DBInstanceClass="db.r6g.large"
            )
            noting = False
    finally:
        threading.setprofile(before)  # type: ignore[arg-type]
    assert "/region/clusters/instance_actions.py" in opened
    assert len(opened) <= MOST_FILES, sorted(opened)

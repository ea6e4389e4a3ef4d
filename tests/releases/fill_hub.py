"""Fills a workshop's folder with the code of release beaa3c71, the first whose hub stores reports, moves and names.

Usage, in that release's environment: `python fill_hub.py FOLDER`.
"""

import sys
import tempfile
from pathlib import Path

from aurora_lab.cli.teaching.class_files import list_reported_files
from aurora_lab.cli.teaching.class_store import WHOLE_CLASS, ClassStore
from aurora_lab.course.overview.classroom import record_typed_name

from aurora_lab.common.home import Home
from aurora_lab.course.places import find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog

store = ClassStore(Path(sys.argv[1]))
for typed_name in ("Zoë Lee", "Ben"):
    record_typed_name(store.folder, typed_name)
with tempfile.TemporaryDirectory() as folder:
    home, workspace = Home(Path(folder, "region")), Path(folder, "aurora-lab")
    workspace.mkdir()
    notebook = find_places().notebook_path("00")
    (workspace / notebook.name).write_text(notebook.read_text().replace("version = ...", "version = 'hers'"))
    LessonRecord(home, "00").record_pass("00.1")
    ProgressLog(home).record_pass("00.1")
    for file, path in list_reported_files(home.folder, workspace):
        store.store_file("zoë lee", file, path.read_bytes(), 0)
store.check_in("zoë lee", {"help": "00.2"})
store.check_in("ben", {})
store.move(WHOLE_CLASS, "03")
store.move("ben", "00.4")

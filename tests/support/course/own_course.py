"""A trainer's course: some built-in lessons, and lesson 90, which is lesson 01 under another number."""

import re
import shutil
from pathlib import Path

from aurora_lab.course.places import CoursePaths, find_builtin_course

COURSE = """\
title = "Aurora at Acme"
builtin_lessons = ["00", "01", "03", "05", "08"]

[paths.on-call]
title = "Ready for on call"
outcome = "run Acme's standard cluster"
lessons = ["00", "90", "01", "03", "05", "08"]
agenda = { minutes = 420 }
pass_rule = { percent = 80, on_call = 4 }
"""


def write_own_course(folder: Path, text: str = COURSE, title: str = "Our standard cluster") -> CoursePaths:
    builtin = find_builtin_course()
    copies = {
        builtin.source_path("01"): "solutions/90_our_cluster.py",
        builtin.solved_notebook_path("01"): "solutions/90_our_cluster.ipynb",
        builtin.notebook_path("01"): "lessons/90_our_cluster.ipynb",
        builtin.checks / "common.py": "checks/common.py",
        **{file: f"checks/lesson_90/{file.name}" for file in builtin.check_files("01")},
    }
    for original, name in copies.items():
        content = re.sub(r'(?<![\w./+])01(?=\.\d|"|-\w)', "90", original.read_text(encoding="utf-8"))
        content = re.sub(r"\]\(\d\d_\w+\.ipynb\)", "]", content).replace("What Aurora is", title)
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content, encoding="utf-8")
    (folder / "course.toml").write_text(text, encoding="utf-8")
    shutil.copytree(builtin.solutions / "pictures", folder / "solutions/pictures", dirs_exist_ok=True)
    return CoursePaths(folder)

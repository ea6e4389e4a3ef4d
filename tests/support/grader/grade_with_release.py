"""Runs `aurora-lab grade` of the release in PYTHONPATH. Only the running of notebooks is replaced.

The arguments are the command's. Each notebook says how many exercises pass, as `scored_notebook` writes it.
"""

import importlib
import json
import re
import sys


def find(name: str, *modules: str):
    for module in modules:
        try:
            return getattr(importlib.import_module(f"aurora_lab.{module}"), name)
        except (ImportError, AttributeError):
            continue
    raise LookupError(name)


def grade_without_region(paths, _options, _jobs, on_graded, *_):
    result_type = find("Result", "grader.grade", "course.grading.grade", "course.grade")
    submission_type = find("Submission", "grader.report", "course.grading.report", "course.grade_report")
    submissions = []
    for path in paths:
        text = path.read_text(encoding="utf-8")
        solved = int(re.findall(r"# solved: (\d+)", text)[0])
        marks = [cell["metadata"].get("aurora_lab", {}) for cell in json.loads(text)["cells"]]
        exercises = [mark["exercise"] for mark in marks if mark.get("role") == "check"]
        results = [
            result_type(
                *(str(path), name, name[:2], "exercise", name, number < solved, "", "", "", ""),
                *(int(number < solved), 1, ()),
            )
            for number, name in enumerate(exercises)
        ]
        submissions.append(submission_type(str(path), "in a test", results))
        on_graded(submissions[-1])
    return submissions


if __name__ == "__main__":
    replacements = {
        "grade_class": grade_without_region,
        "grade_notebooks": grade_without_region,
        # An old release mustn't judge which of today's temporary folders are orphans.
        "sweep": lambda: None,
        "clean_up_orphans": lambda: None,
    }
    caller = find("__name__", "grader.submissions.run", "course.submissions.run", "cli.grading")
    vars(sys.modules[caller]).update(replacements)
    sys.argv[1:] = ["grade", *sys.argv[1:]]
    find("main", "cli.main")()

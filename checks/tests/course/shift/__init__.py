"""Tests of `aurora_lab.course.shift`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

clients.py     test_planning.py test_incidents_live.py
record.py      test_planning.py test_incidents_live.py
runner.py      test_runner_deleted_cluster.py test_planning.py test_incidents_live.py
shop.py        test_runner_deleted_cluster.py test_incidents_live.py
submission.py  grader/test_shift.py cli/learning/test_shift.py
"""

"""Tests of `aurora_lab.course.shift`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

clients.py     test_planning.py test_incidents_live.py
record.py      test_planning.py test_incidents_live.py
runner.py      test_runner_deleted_cluster.py test_planning.py test_incidents_live.py
shop.py        test_runner_deleted_cluster.py test_incidents_live.py
submission.py  grader/test_shift.py cli/learning/test_shift.py
"""

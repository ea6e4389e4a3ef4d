"""Tests of `aurora_lab.grader.sandbox`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

base.py       test_sandbox.py test_hostile_submissions.py
bridge.py     test_sandbox.py test_hostile_submissions.py
container.py  test_sandbox.py
process.py    test_sandbox.py test_hostile_submissions.py grader/test_submission_environment.py
"""

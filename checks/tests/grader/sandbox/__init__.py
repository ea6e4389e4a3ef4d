"""Tests of `aurora_lab.grader.sandbox`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

base.py       test_sandbox.py test_hostile_submissions.py
bridge.py     test_sandbox.py test_hostile_submissions.py
container.py  test_sandbox.py
process.py    test_sandbox.py test_hostile_submissions.py grader/test_submission_environment.py
"""

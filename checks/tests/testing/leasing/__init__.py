"""Tests of `aurora_lab.testing.leasing`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

aws.py     testing/fixtures/test_pytest_runs.py
server.py  testing/fixtures/test_pytest_runs.py testing/fixtures/test_aurora.py platforms/test_pytest_aurora.py
"""

"""Tests of `aurora_lab.testing.leasing`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

aws.py     testing/fixtures/test_pytest_runs.py
local.py   testing/fixtures/test_aurora.py
server.py  testing/fixtures/test_pytest_runs.py testing/fixtures/test_aurora.py platforms/test_pytest_aurora.py
"""

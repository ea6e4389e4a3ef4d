"""Tests of `aurora_lab.testing.drill`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

examples.py   test_findings_advice.py
incidents.py  test_client_programs.py test_binlog.py test_run.py
program.py    test_binlog.py test_run.py
recorder.py   test_triggers.py
"""

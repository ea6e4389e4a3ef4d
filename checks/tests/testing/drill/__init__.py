"""Tests of `aurora_lab.testing.drill`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

examples.py   test_findings_advice.py
incidents.py  test_client_programs.py test_binlog.py test_run.py
program.py    test_binlog.py test_run.py
recorder.py   test_triggers.py
"""

"""Tests of `aurora_lab.cli.torture`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

clients.py         test_command_live.py
dsql.py            test_restores_live.py
rds_instance.py    test_restores_live.py
single_primary.py  test_restores_live.py
target.py          test_restores_live.py test_command_live.py
"""

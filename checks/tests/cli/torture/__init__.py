"""Tests of `aurora_lab.cli.torture`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

clients.py         test_command_live.py
dsql.py            test_restores_live.py
rds_instance.py    test_restores_live.py
single_primary.py  test_restores_live.py
target.py          test_restores_live.py test_command_live.py
"""

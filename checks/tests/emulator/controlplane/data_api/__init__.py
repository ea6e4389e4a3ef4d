"""Tests of `aurora_lab.emulator.controlplane.data_api`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

connect.py       test_provider_live.py
postgresql.py    test_column_types_live.py test_provider_live.py
records.py       test_statements_and_records.py test_column_types_live.py test_mysql_live.py
session.py       test_mysql_live.py test_provider_live.py
statements.py    test_statements_and_records.py test_provider_live.py
transactions.py  test_mysql_live.py test_provider_live.py
"""

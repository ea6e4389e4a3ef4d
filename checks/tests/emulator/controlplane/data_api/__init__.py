"""Tests of `aurora_lab.emulator.controlplane.data_api`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

connect.py       test_provider_live.py
postgresql.py    test_column_types_live.py test_provider_live.py
records.py       test_statements_and_records.py test_column_types_live.py test_mysql_live.py
session.py       test_mysql_live.py test_provider_live.py
statements.py    test_statements_and_records.py test_provider_live.py
transactions.py  test_mysql_live.py test_provider_live.py
"""

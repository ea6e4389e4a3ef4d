"""Tests of `aurora_lab.console.actions`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

proxies.py   test_create.py
query.py     console/pages/test_query_live.py
registry.py  console/pages/test_databases.py
settings.py  test_create.py test_details.py
"""

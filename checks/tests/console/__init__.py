"""Tests of `aurora_lab.console`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

catalog.py    console/actions/test_create.py console/actions/test_groups.py
cost.py       console/actions/test_create.py
databases.py  console/pages/test_databases.py
fields.py     test_forms.py
"""

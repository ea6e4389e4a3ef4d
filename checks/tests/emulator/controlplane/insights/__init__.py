"""Tests of `aurora_lab.emulator.controlplane.insights`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

provider.py  test_db_load_live.py
"""

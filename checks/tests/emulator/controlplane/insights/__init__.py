"""Tests of `aurora_lab.emulator.controlplane.insights`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

provider.py  test_db_load_live.py
"""

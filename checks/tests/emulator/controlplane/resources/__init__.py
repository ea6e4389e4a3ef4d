"""Tests of `aurora_lab.emulator.controlplane.resources`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

documents.py  conventions/test_stored_types.py releases/test_stored_home_live.py
"""

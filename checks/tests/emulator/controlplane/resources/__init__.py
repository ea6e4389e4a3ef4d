"""Tests of `aurora_lab.emulator.controlplane.resources`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

documents.py  conventions/test_stored_types.py releases/test_stored_home_live.py
"""

"""Tests of `aurora_lab.emulator.controlplane.moto`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

patches.py  test_mount.py emulator/controlplane/notifications/test_eventbridge.py
"""

"""Tests of `aurora_lab.emulator.controlplane.moto`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

patches.py  test_mount.py emulator/controlplane/notifications/test_eventbridge.py
"""

"""Tests of `aurora_lab.emulator.controlplane.blue_green`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

actions.py       test_switchover_live.py emulator/controlplane/clusters/test_validation.py
documents.py     test_switchover_live.py
provisioning.py  test_switchover_live.py
steps.py         test_switchover_live.py
"""

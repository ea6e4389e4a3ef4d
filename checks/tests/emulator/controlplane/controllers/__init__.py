"""Tests of `aurora_lab.emulator.controlplane.controllers`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

capacity.py    test_capacity_log.py emulator/controlplane/clusters/test_auto_pause_and_capacity_live.py
controller.py  test_controller_reconcile_loop.py test_idle.py
"""

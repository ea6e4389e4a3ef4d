"""Tests of `aurora_lab.emulator.controlplane.controllers`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

capacity.py    test_capacity_log.py emulator/controlplane/clusters/test_auto_pause_and_capacity_live.py
controller.py  test_controller_reconcile_loop.py test_idle.py
"""

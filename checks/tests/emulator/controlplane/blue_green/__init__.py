"""Tests of `aurora_lab.emulator.controlplane.blue_green`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

actions.py       test_switchover_live.py emulator/controlplane/clusters/test_validation.py
documents.py     test_switchover_live.py
provisioning.py  test_switchover_live.py
steps.py         test_switchover_live.py
"""

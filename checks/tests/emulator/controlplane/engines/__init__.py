"""Tests of `aurora_lab.emulator.controlplane.engines`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

postgresql.py  test_engine.py emulator/controlplane/metadata/test_engines.py
               emulator/controlplane/clusters/test_actions_live.py
versions.py    test_engine.py emulator/controlplane/metadata/test_engines.py
"""

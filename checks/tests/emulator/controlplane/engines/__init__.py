"""Tests of `aurora_lab.emulator.controlplane.engines`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

postgresql.py  test_engine.py emulator/controlplane/metadata/test_engines.py
               emulator/controlplane/clusters/test_actions_live.py
versions.py    test_engine.py emulator/controlplane/metadata/test_engines.py
"""

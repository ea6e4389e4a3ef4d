"""Tests of `aurora_lab.emulator.controlplane.parameters`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

groups.py     test_actions.py
parameter.py  emulator/controlplane/parameters/mysql/test_effects.py test_catalogue.py
"""

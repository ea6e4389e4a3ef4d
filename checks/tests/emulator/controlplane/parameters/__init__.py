"""Tests of `aurora_lab.emulator.controlplane.parameters`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

groups.py     test_actions.py
parameter.py  emulator/controlplane/parameters/mysql/test_effects.py test_catalogue.py
"""

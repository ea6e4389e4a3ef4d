"""Tests of `aurora_lab.emulator.controlplane.metadata`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

instance_classes.py  test_engines.py emulator/controlplane/parameters/test_effects.py
option_groups.py     test_engines_mysql.py emulator/controlplane/rds_instances/test_validation_and_defaults.py
                     emulator/controlplane/rds/test_provider_read_back.py
"""

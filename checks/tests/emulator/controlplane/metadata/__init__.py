"""Tests of `aurora_lab.emulator.controlplane.metadata`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

instance_classes.py  test_engines.py emulator/controlplane/parameters/test_effects.py
option_groups.py     test_engines_mysql.py emulator/controlplane/rds_instances/test_validation_and_defaults.py
                     emulator/controlplane/rds/test_provider_read_back.py
"""

"""Tests of `aurora_lab.emulator.controlplane.server_logs`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

exports.py  test_actions_live.py emulator/controlplane/engines/test_mysql_features.py
files.py    test_files_hourly.py emulator/controlplane/engines/test_mysql_features.py
"""

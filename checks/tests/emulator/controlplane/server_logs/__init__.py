"""Tests of `aurora_lab.emulator.controlplane.server_logs`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

exports.py  test_actions_live.py emulator/controlplane/engines/test_mysql_features.py
files.py    test_files_hourly.py emulator/controlplane/engines/test_mysql_features.py
"""

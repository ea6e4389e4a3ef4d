"""Tests of `aurora_lab.emulator.runtime.mysql`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

server.py  emulator/dataplane/mysql/test_plane.py platforms/test_mysql_on_macos.py
"""

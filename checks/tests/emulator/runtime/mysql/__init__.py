"""Tests of `aurora_lab.emulator.runtime.mysql`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

server.py  emulator/dataplane/mysql/test_plane.py platforms/test_mysql_on_macos.py
"""

"""Tests of `aurora_lab.emulator.dataplane.mysql`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

backup.py            test_plane.py emulator/dataplane/test_wal_archive_manifest.py
                     emulator/dataplane/test_wal_archive.py
bootstrap.py         test_system_schema.py test_plane.py
major_upgrade.py     emulator/controlplane/clusters/test_mysql_upgrade_live.py
readers.py           test_plane.py
scheduled_events.py  test_replay.py
server_options.py    test_system_schema.py test_plane.py
                     emulator/controlplane/parameters/mysql/test_table_on_server.py
servers.py           test_plane.py
sessions.py          test_plane.py
template.py          test_system_schema.py test_plane.py platforms/test_mysql_on_macos.py
"""

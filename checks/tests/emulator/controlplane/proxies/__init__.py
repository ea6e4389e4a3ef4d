"""Tests of `aurora_lab.emulator.controlplane.proxies`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

actions.py          test_pool_live.py test_listener_live.py emulator/controlplane/rds/test_provider_read_back.py
buffered_socket.py  test_session_protocol_live.py
connection.py       test_session_protocol_live.py test_pool_live.py
controller.py       test_listener_live.py
documents.py        test_documents_migration.py
session.py          test_session_equivalence_live.py test_session_protocol_live.py test_pool_live.py
target_actions.py   test_listener_live.py test_pool_live.py
                    emulator/controlplane/rds/test_provider_follow_up_changes.py
"""

"""Tests of `aurora_lab.emulator.controlplane.pgwire`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

login.py     emulator/controlplane/proxies/test_listener_live.py
             emulator/controlplane/iam_authentication/test_auth_tokens_live.py
             emulator/controlplane/dsql/test_session_live.py
messages.py  emulator/controlplane/proxies/test_session_protocol_live.py
             emulator/controlplane/proxies/test_listener_live.py
"""

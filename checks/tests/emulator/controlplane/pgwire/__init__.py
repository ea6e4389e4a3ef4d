"""Tests of `aurora_lab.emulator.controlplane.pgwire`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

listener.py  emulator/controlplane/proxies/test_listener_live.py
             emulator/controlplane/iam_authentication/test_auth_tokens_live.py
             emulator/controlplane/dsql/test_session_live.py
login.py     emulator/controlplane/proxies/test_listener_live.py
             emulator/controlplane/iam_authentication/test_auth_tokens_live.py
             emulator/controlplane/dsql/test_session_live.py
messages.py  emulator/controlplane/proxies/test_session_protocol_live.py
             emulator/controlplane/proxies/test_listener_live.py
"""

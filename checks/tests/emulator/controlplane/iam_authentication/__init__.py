"""Tests of `aurora_lab.emulator.controlplane.iam_authentication`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

component.py  test_mysql_token_server_live.py test_auth_tokens_live.py
listener.py   test_auth_tokens_live.py
"""

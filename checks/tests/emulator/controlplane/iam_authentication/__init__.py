"""Tests of `aurora_lab.emulator.controlplane.iam_authentication`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

component.py         test_mysql_token_server_live.py test_auth_tokens_live.py
listener.py          test_auth_tokens_live.py
token_validation.py  test_auth_tokens_live.py
"""

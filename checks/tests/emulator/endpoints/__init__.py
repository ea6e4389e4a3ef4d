"""Tests of `aurora_lab.emulator.endpoints`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

addresses.py          test_router.py testing/test_port_redirects.py
client_hello.py       test_handshake_fuzz.py test_handshake.py
connector.py          test_router_failures.py test_router.py
forwarder_process.py  test_forwarder.py emulator/controlplane/clusters/test_endpoints_live.py
peers.py              emulator/controlplane/test_home_privacy_live.py emulator/controlplane/api/test_access_control.py
refusal.py            test_router_failures.py test_router.py
signing.py            test_certificates.py
"""

"""Tests of `aurora_lab.emulator.endpoints`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

addresses.py          test_router.py testing/test_port_redirects.py
client_hello.py       test_handshake_fuzz.py test_handshake.py
connector.py          test_router_failures.py test_router.py
forwarder_process.py  test_forwarder.py emulator/controlplane/clusters/test_endpoints_live.py
peers.py              emulator/controlplane/test_home_privacy_live.py emulator/controlplane/api/test_access_control.py
refusal.py            test_router_failures.py test_router.py
signing.py            test_certificates.py
"""

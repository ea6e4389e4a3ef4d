"""Tests of `aurora_lab.emulator.controlplane.api.codec`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

base.py             test_botocore_round_trip.py emulator/controlplane/api/test_application.py
error_responses.py  test_botocore_round_trip.py emulator/controlplane/api/test_server.py
                    emulator/controlplane/api/test_application_clients.py
json.py             test_botocore_round_trip.py emulator/controlplane/api/test_known_parameters.py
                    emulator/controlplane/api/test_application_clients.py
query.py            test_botocore_round_trip.py emulator/controlplane/api/test_known_parameters.py
                    emulator/controlplane/api/test_server_fuzz_live.py
rest_json.py        test_botocore_round_trip.py emulator/controlplane/api/test_known_parameters.py
                    emulator/controlplane/api/test_application_clients.py
scalars.py          test_botocore_round_trip.py emulator/controlplane/api/test_application.py
validation.py       test_validation_patterns.py emulator/controlplane/api/test_server_fuzz_live.py
                    emulator/controlplane/api/test_application.py
wsgi.py             test_botocore_round_trip.py emulator/controlplane/api/test_application.py
"""

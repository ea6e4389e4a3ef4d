"""Tests of `aurora_lab.emulator.controlplane.api.codec`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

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

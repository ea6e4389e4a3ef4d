"""Tests of `aurora_lab.emulator.controlplane.api`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

dispatch.py  test_known_parameters.py test_pagination.py test_server_fuzz_live.py
models.py    test_errors.py test_pagination.py emulator/controlplane/api/codec/test_botocore_round_trip.py
"""

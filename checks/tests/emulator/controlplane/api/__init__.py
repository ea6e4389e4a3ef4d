"""Tests of `aurora_lab.emulator.controlplane.api`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

dispatch.py  test_known_parameters.py test_pagination.py test_server_fuzz_live.py
models.py    test_errors.py test_pagination.py emulator/controlplane/api/codec/test_botocore_round_trip.py
"""

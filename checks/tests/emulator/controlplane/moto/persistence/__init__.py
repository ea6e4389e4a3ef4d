"""Tests of `aurora_lab.emulator.controlplane.moto.persistence`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

ec2_gateways.py  test_ec2.py
s3_objects.py    test_s3.py
"""

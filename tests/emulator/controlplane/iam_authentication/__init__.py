"""Tests of `aurora_lab.emulator.controlplane.iam_authentication`."""

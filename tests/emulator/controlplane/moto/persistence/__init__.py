"""Tests of `aurora_lab.emulator.controlplane.moto.persistence`."""

"""Tests of `aurora_lab.jupyter`. Under its name, this folder would shadow the installed module `jupyter`."""

"""Support for tests of lessons, notebooks and JupyterLab."""

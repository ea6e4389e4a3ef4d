"""The data plane of Aurora MySQL clusters. `plane.py` is the entry point."""

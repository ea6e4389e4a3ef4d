"""The servers of an Aurora MySQL cluster, as `plane.py` describes them."""

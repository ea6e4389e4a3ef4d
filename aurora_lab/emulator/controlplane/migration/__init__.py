"""Converts a Region's stored data from earlier versions. No other part of the control plane knows them."""

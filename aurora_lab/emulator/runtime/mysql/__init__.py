"""Finds and runs MySQL servers, with plugins that emulate Amazon's changes."""

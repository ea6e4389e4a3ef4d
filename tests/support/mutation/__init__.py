"""Mutation testing with mutmut. See "Mutation testing" in docs/contributing/tests.md."""

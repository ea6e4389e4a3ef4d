"""Fixtures, fakes and pytest plugins that several test files share."""

"""Fakes of servers, regions and AWS accounts, for tests that start no database."""

"""Runs database servers as local processes (`embedded`) or in containers (`containers`)."""

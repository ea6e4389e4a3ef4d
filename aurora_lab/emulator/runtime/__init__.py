"""Runs database servers: as processes of this machine (`embedded`) or in containers (`containers`)."""

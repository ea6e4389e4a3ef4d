"""Generates the reference pages and the site. Only a clone has this package."""

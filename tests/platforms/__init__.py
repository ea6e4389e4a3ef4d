"""Tests on other systems, images and ways to install."""

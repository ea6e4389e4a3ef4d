"""Tests that what earlier releases offered still works, and that what they stored still opens."""

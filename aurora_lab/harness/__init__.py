"""Programs that put the lab itself under load: its benchmarks, and its tests of durability."""

"""The released commits: their homes, and the comparison of their interfaces with today's."""

"""Parameter groups: the parameters that exist, their allowed values, and their effects."""

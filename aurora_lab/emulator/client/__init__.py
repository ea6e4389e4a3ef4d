"""What other processes use: how they find a region, start and stop it, and lead clients to it."""

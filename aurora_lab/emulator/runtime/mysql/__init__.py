"""MySQL's servers: where their programs come from, how they run, and Amazon's changes to them."""

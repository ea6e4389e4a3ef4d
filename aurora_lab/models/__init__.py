"""Pure models of Aurora's rules and prices, which need no servers and no clock."""

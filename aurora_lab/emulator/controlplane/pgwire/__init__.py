"""PostgreSQL's own protocol, for the relays and proxies between clients and servers."""

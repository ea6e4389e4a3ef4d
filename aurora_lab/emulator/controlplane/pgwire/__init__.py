"""PostgreSQL's wire protocol, for the listeners and proxies between clients and servers."""

"""The RDS Data API: SQL over HTTP, for clusters whose HTTP endpoint is on (UG `data-api`)."""

"""The lab API, which complements AWS's: status, fault injection and the lab clock."""

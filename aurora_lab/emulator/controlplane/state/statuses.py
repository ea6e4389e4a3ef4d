"""The statuses of a cluster that has failed, or whose KMS key can't be used."""

KEY_INACCESSIBLE_RECOVERABLE = "inaccessible-encryption-credentials-recoverable"
"""The key can't be used. The cluster can be started again once the key is back (FACTS 11.17)."""
KEY_INACCESSIBLE = "inaccessible-encryption-credentials"
"""The key wasn't restored in time. Only the cluster's backups remain."""
KEY_INACCESSIBLE_STATUSES = frozenset({KEY_INACCESSIBLE_RECOVERABLE, KEY_INACCESSIBLE})

FAILED_STATUSES = ("failed", "incompatible-restore")
"""The statuses of a cluster that has no volume and will never get one."""

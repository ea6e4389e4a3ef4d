"""Resources that are only stored: engine versions, classes, subnet groups, tags, certificates, events."""

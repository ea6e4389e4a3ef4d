"""Resources without servers: engine versions, instance classes, subnet groups, tags, certificates and events."""

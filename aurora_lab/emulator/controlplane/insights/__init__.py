"""Performance Insights: database load, sampled from the active sessions."""

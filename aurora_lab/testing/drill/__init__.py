"""The drill: breaks a cluster while a program writes to it, and says how the program took it."""

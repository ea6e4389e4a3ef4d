"""How lessons are built from their sources, and handed out."""

"""What a notebook's cell shows: cards, rows, progress messages and shortened errors."""

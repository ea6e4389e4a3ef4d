"""What spans the lessons: the home page and review questions."""

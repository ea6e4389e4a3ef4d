"""What spans the lessons: the home page, review questions and a class's progress."""

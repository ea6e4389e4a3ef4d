"""Commands for lesson authors, instructors and graders."""

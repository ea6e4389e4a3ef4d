"""What is stored about a learner: passes, predictions, evidence and hints."""

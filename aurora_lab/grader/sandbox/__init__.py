"""The sandbox in which a learner's code runs while it is graded."""

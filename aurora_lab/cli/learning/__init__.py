"""Commands for learners: lessons, progress, review and on-call shifts."""

"""The shift: a simulated night on call at a pizzeria, with five incidents chosen by a seed."""

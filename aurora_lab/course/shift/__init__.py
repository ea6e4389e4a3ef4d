"""A night on call: five incidents in a row, made from a seed, while a pizzeria sells."""

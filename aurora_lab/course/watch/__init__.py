"""`aurora-lab watch`, which checks a text file's exercises whenever it is saved."""

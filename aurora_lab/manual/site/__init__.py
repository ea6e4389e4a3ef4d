"""Makes the site's lesson pages and navigation, and checks the built site. `.site/hooks.py` connects it to MkDocs."""

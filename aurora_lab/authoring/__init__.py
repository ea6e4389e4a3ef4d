"""Tools that lint lesson sources and build notebooks, notes and handouts from them."""

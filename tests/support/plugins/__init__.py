"""pytest plugins that select, order and distribute the tests."""

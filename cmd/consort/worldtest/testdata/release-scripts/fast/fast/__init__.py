"""A package with a compiled extension."""

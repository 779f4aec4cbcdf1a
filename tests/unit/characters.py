"""Characters for property tests."""

from hypothesis import strategies as st

ANY_CHARACTER = st.characters(exclude_categories=["Cs"])
"""All non-surrogate characters. This equals the default of `st.text`, which first tries to encode every character."""

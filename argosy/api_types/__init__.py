"""The fields of the API's objects with their types, as tables; pure. The API server and node agents read them."""

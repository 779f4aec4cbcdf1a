"""The types of `client.typed`. They exist only in the stub beside this file: import them under TYPE_CHECKING."""

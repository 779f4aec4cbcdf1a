"""Compile CustomResourceDefinitions into kinds that are served like the built-in ones."""

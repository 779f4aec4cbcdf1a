"""The rules that apply to objects of every kind: owner references, needless writes and recent warnings."""

"""The clients of `argosy chaos test`: their keys, their pace, their connections and their network."""

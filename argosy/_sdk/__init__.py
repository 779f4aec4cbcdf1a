"""The parts that `argosy._sdk.client.Client` is built from. Import the public ones from `argosy` itself."""

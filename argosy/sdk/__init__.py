"""The parts that `argosy.client.Client` is built from. Import the public ones from `argosy` itself."""

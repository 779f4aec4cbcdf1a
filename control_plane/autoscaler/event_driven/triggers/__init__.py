"""The triggers (KEDA's "scalers"). Each has a module that parses its parameters and reads its metric."""

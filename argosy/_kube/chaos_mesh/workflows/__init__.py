"""The pure parts of Chaos Mesh's Workflows and StatusChecks: schemas, validation and state."""

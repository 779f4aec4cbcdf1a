"""Device plug-ins: what they offer, and which container has which device."""

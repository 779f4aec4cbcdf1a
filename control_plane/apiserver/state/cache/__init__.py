"""The watch cache, which decodes and stores each object once and delivers its changes to indexed watchers."""

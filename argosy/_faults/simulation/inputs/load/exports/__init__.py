"""Recognizes the files of load testers, monitoring services and web servers by their layouts."""

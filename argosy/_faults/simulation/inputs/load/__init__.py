"""Reads load from CSV files and Prometheus exports, and assigns it to workloads."""

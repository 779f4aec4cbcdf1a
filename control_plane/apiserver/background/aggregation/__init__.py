"""The aggregation layer, which tracks APIServices, checks their availability and connects to their servers."""

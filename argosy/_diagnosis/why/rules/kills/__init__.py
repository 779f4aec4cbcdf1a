"""The rules for evictions and OOM kills, which a replaced pod or a restarted container hides."""

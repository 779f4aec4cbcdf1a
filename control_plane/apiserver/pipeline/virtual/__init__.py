"""Virtual resources, which are computed and never stored: access reviews, token reviews and ComponentStatuses."""

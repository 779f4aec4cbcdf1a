"""Commands that create, stop, start, back up, restore and delete whole clusters."""

"""The outcome of a campaign for the terminal, the browser and CI."""

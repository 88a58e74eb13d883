"""What a run does with containers: it finds their addresses, and cuts and delays the links between them."""

"""History file formats: detection, parsing and field mapping."""

"""Fast checkers for specific data types, such as sets and counters. They detect anomalies without a search."""

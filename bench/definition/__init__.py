"""The definition of a test: its options, their defaults, its workload, and the catalogue of systems and workloads."""

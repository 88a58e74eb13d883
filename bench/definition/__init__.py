"""What a test is: its options and their defaults, its workload, and the catalogue of systems and workloads."""

"""Labs for distributed systems courses: skeletons, scored test cases, and a sandbox for student code."""

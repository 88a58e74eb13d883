"""The labs of courses on distributed systems: skeletons, cases with points, and a sandbox for the code of students."""

"""Advice that goes with a verdict and never changes it: signs of a bad recording, and a model that fits better."""

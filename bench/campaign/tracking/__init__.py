"""Hands the causes on from night to night, and decides when one is gone."""

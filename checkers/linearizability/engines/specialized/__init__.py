"""Engines for specific models. Most take about linear time where they apply."""

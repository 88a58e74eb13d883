"""Runs crash-point injection, which bench/search/crash_points/ plans. Start at controller.py."""

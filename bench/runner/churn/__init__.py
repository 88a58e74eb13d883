"""Runs quorum churn, whose steps bench/search/churn/ plans. Start at controller.py."""

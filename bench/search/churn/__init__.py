"""Quorum churn repeatedly changes which servers can form a majority. Start at strategy.py."""

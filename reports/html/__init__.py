"""HTML pages, plots and the trace viewer. Start at run_page.py."""

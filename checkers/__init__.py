"""Decides whether a recorded history is allowed, and finds the few operations that prove that it is not."""

from splitbrain.compat.module_aliases import keep_old_paths

# Released import paths keep working: `checkers.lints` is an alias of `checkers.advice.lints`, and so on.
keep_old_paths(
    __name__,
    {
        "advice": "alternative_model lints",
        "consistency": "causal grading sequential sessions staleness",
        "data_types": "clocks convergence counters locks queues sets unique_ids",
        "streams": "causal_order jepsen_watches kafka logs logs_in_parts watches",
        "transactions": "read_committed",
    },
)

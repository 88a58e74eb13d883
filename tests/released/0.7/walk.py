"""Plays a walk of two scenes on a correct store."""

from splitbrain import SECOND, Outline, Plan, Scene, run

scenes = (Scene(writes=2, packets=2), Scene(writes=2, leaves="follower", restarts="survivor"))
plan = Plan(faults=(), outline=Outline(time=20 * SECOND), walk=scenes)
result = run("registers:system", "walked", plan=plan, seed=1, clients=3, date="2030-01-31")
assert result.grade == "valid", result
assert {"partition", "kill"} <= {effect.family for effect in result.record.effects}

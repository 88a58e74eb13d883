"""Runs the command of `splitbrain probe` as the run's only fault, and infers its targets from the symptoms."""

from collections.abc import Callable, Sequence
from math import inf

from splitbrain.nemesis.fault import Fault, Trigger, Unit
from splitbrain.support.units import SECOND
from splitbrain.systems.running.engine import format_command

from ...definition.probe import Probe
from ..actions import FaultsOver
from .host_load import LoadMonitor, has_symptom_beyond_load
from .injector import CommandInjector, describe_symptoms, distinct_texts, no_effect_reason
from .observers import Symptom
from .steps import probe_step


class ProbeInjector(CommandInjector):
    """The injector of a test that has a `probe`."""

    def _begin(self, fault: Fault, trigger: Trigger | None) -> None:
        """Run the user's command, watch for symptoms during and after it, and undo it."""
        probe = self._test.probe
        assert probe is not None
        step = probe_step(probe)
        command_text = format_command(step.command)
        since = self._now()
        load = LoadMonitor(self._now)
        unit = self._active[fault.unit] = Unit(fault=fault, operation="command", input=command_text)
        self.output = None
        command = self._guardian.request("begin", [step])

        def definite_symptoms() -> list[Symptom]:
            """Return the symptoms, unless load explains them: a busy machine also causes delays and elections."""
            found = self._observers.symptoms(since)
            # Once the fault has been reported as started, every symptom counts.
            return found if fault.unit in self.effects or has_symptom_beyond_load(found, load) else []

        def watch(until: Callable[[], bool], limit: float) -> None:
            def poll() -> bool:
                load.sample()
                if fault.unit not in self.effects and (found := definite_symptoms()):
                    self._report_start(unit, found, since)
                return until() or self._healing

            self._wait(poll, limit)

        watch(command.done, inf)
        if command.done():
            self.output = command.result().output
            self._fail(command.result().problems)
        else:
            self._fail([f"{command_text} did not finish within --time"])

        watch(lambda: False, probe.after)  # Keep watching for the whole of `--after`.
        if command.done():
            self._undo([step])
        self._finish_probe(probe, unit, definite_symptoms(), since)

    def _finish_probe(self, probe: Probe, unit: Unit, symptoms: Sequence[Symptom], since: int) -> None:
        """Wait for the cluster to recover, record the probe's effect, and end fault injection."""
        command_text = format_command(probe.command)
        ignored = [] if symptoms else distinct_texts(self._observers.symptoms(since))
        if ignored:
            self.notes.append(f"this machine was busy, so brief symptoms were ignored: {', '.join(ignored[:3])}")
        if symptoms and (problems := self._wait_for_recovery(since)):
            self.notes.append(f"the effect of {command_text} may still be active: {problems}")

        effect = self.effects.get(unit.fault.unit) or self._report_start(unit, symptoms, since)
        all_symptoms = self._observers.symptoms(since) if symptoms else []  # The recovery may have added some.
        errors = self._observers.error_summary(since)
        if all_symptoms:
            describe_symptoms(effect, all_symptoms)
            if errors:
                effect.seen += f"; {errors}"
            effect.targets = tuple(sorted({symptom.server for symptom in all_symptoms}))
            effect.stopped = all_symptoms[-1].seen

        period = f" while it ran and for {probe.after / SECOND:g} s after it (--after)"
        reason = no_effect_reason(errors or ", ".join(ignored[:3]), period)
        self._record_effectiveness(f"{command_text} {reason}", bool(all_symptoms))
        self._report_stop(effect)
        self._on_event(FaultsOver())

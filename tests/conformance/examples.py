"""Applies the laws to one random history, and records each check."""

from dataclasses import dataclass
from functools import cached_property
from random import Random

from splitbrain.errors import HistoryError, UsageError

from .laws import LAWS, LAWS_FOR_ANY_LENGTH, correct_history, mutated
from .recorder import PROFILES, Recorder
from .routes import routes_for
from .weaker_checkers import without_linearizing_registers


class Example:
    """A correct history for a target, and the route by which it is checked. Consecutive seeds use different routes."""

    def __init__(self, target, profile, seed):
        self.target = target
        self.specification = target.specification
        self.options = target.options
        self.profile = profile
        routes = [route for route in routes_for(profile) if not target.is_exempt_from(route.__name__)]
        first_route = Random(f"{target.name} {profile.name}").randrange(len(routes))
        self.route = routes[(first_route + seed) % len(routes)]
        self.name = f"{target.name} {profile.name} {self.route.__name__} seed={seed}"
        self.random = Random(self.name)

        recorder = self.new_recorder()
        recorder.run_clients()
        self.calls = recorder.finish()
        self.mutant = mutated(self.calls, self.random)
        self._law = None
        self._checks = []

    def checks(self, laws=None):
        """Apply these laws, or all that suit the history's length."""
        default_laws = LAWS if self.profile in PROFILES else LAWS_FOR_ANY_LENGTH
        for law in laws or default_laws:
            self._law = law
            if not self.target.is_exempt_from(law.__name__):
                law(self)
        return self._checks

    def new_recorder(self):
        return Recorder(self.specification, self.profile, self.random.random())

    def forbid(self, forbidden, calls, options=None, route=None):
        """Check the calls. The current law is broken if they get the forbidden verdict."""
        verdict, reason = self._check(calls, options or self.options, route or self.route)
        self._checks.append(Check(self, self._law, calls, verdict, reason, is_broken=verdict == forbidden))

    @cached_property
    def mutant_verdict(self):
        verdict, _ = self._check(self.mutant, self.options, self.route)
        return verdict

    def _check(self, calls, options, route):
        try:
            with without_linearizing_registers():
                return route(calls, options)
        except (HistoryError, UsageError) as error:
            return "rejected", str(error)
        except Exception as error:
            error.add_note(f"{self._law.__name__}: {self.name}")
            raise


@dataclass(frozen=True)
class Check:
    example: Example
    law: object
    calls: list
    verdict: str
    reason: str
    is_broken: bool

    @property
    def should_be_valid(self):
        """Whether this is a correct history with unambiguous responses."""
        return self.law is correct_history and self.example.profile.is_unambiguous

    @property
    def title(self):
        return f"{self.law.__name__}: {self.example.name}: {self.verdict}"

    def __str__(self):
        rows = [" ".join(map(repr, call)) for call in self.calls[:40]]
        return "\n    ".join((f"{self.title}: {self.reason}", *rows))

"""The seven promises about hosts, the cases in which they don't hold yet, and what a run has seen of each."""
from collections.abc import Callable
from typing import NamedTuple

PROMISES = {"comes-back": "It comes back", "stays-up": "It stays up", "goes-where-said": "It goes where it said",
            "stop-arrives": "The stop arrives", "recovery-moves-nothing": "Recovery moves nothing", "green-is-true": "Green is true",
            "way-out": "There is a way out"}

# A trial provokes each of these. Remove its row together with the fix: a case that passes here fails the run.
EXPECTED_FAILURES: dict[tuple[str, str], str] = {}


class Check(NamedTuple):
    promise: str
    case: str
    faults: list[str]


class Promises:
    def __init__(self, report_violation: Callable[[str], None]) -> None:
        self.report_violation = report_violation
        self.checks: list[Check] = []

    def judge(self, promise: str, case: str, faults: list[str]) -> None:
        """Records one check. Without faults, the promise has held."""
        title, is_expected = PROMISES[promise], (promise, case) in EXPECTED_FAILURES
        self.checks.append(Check(promise, case, faults))
        if faults and not is_expected:
            self.report_violation(f'"{title}" is broken ({case}): {"; ".join(faults)}')
        elif is_expected and not faults:
            self.report_violation(f'"{title}" holds unexpectedly ({case}): remove it from EXPECTED_FAILURES in chaos/faults/promises.py')

    def describe(self) -> list[str]:
        lines = []
        for number, (promise, title) in enumerate(PROMISES.items(), 1):
            checks = [check for check in self.checks if check.promise == promise and (promise, check.case) not in EXPECTED_FAILURES]
            broken = [check for check in checks if check.faults]
            cases = ", ".join(sorted({check.case for check in broken or checks}))
            result = f"{'BROKEN' if broken else 'held'} in {len(broken or checks)} of {len(checks)} checks ({cases})"
            lines.append(f"promise {number}, {title}: {result if checks else 'not exercised'}")
            lines += [f"  expected failure {case} ({text}): {self._describe_case(promise, case)}"
                      for (owner, case), text in EXPECTED_FAILURES.items() if owner == promise]
        return lines

    def _describe_case(self, promise: str, case: str) -> str:
        for check in self.checks:
            if (check.promise, check.case) == (promise, case):
                return f"failed: {'; '.join(check.faults)}" if check.faults else "PASSED UNEXPECTEDLY"
        return "not exercised"

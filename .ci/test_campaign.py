"""Runs .ci/campaign in a small repository whose Maven reports scripted events."""

import runpy
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

CAMPAIGN = Path(__file__).with_name("campaign")
MAVEN = """#!/bin/sh
for option; do
    case $option in -Dsahkar.campaign.events=*)
        cp events "${option#*=}"
        exit "$(cat status)"
    esac
done
"""


class CampaignTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        self.write(".ci/campaign", CAMPAIGN.read_text())
        self.write(".ci/with-tools", '#!/bin/sh\nshift\nexec "$@"\n')
        self.write(
            ".ci/known-failures.txt",
            "\ufeff# Notes\r\nRingTest#any | 7 | a gap | its cause\r\n",
        )
        self.write("mvnw", MAVEN)
        self.write("worker/src/test/RingTest.java", "    @SeededTest(campaign = 9)\n")
        self.write("deploy/src/test/LongIT.java", "@CampaignOnly\n")

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, "utf-8")
        path.chmod(0o755)
        return path

    def campaign(self, exit_code, *events, arguments=("--only", "RingTest"), status=1):
        self.write("events", "".join(f"1|{one}\n" for one in events).replace("|", "\t"))
        self.write("status", str(status))
        result = subprocess.run(
            [self.root / ".ci/campaign", *arguments],
            capture_output=True,
            text=True,
            check=False,
        )
        output = result.stdout + result.stderr
        self.assertEqual(result.returncode, exit_code, output)
        return output

    def test_a_known_failure_passes_with_its_cause(self):
        output = self.campaign(0, "FAILED|RingTest#any|seed 7|has a gap")
        self.assertIn("KNOWN: RingTest#any, seed 7: its cause", output)

    def test_another_seed_message_or_method_is_new(self):
        output = self.campaign(1, "FAILED|RingTest#any|seed 8|has a gap")
        self.assertIn(
            "-pl worker -am test '-Dtest=RingTest#any' -Dsahkar.seed=8", output
        )
        self.campaign(1, "FAILED|RingTest#any|seed 7|a wrong token")
        self.campaign(1, "FAILED|RingTest#other|seed 7|has a gap")

    def test_a_known_failure_hides_no_crash(self):
        output = self.campaign(
            1, "FAILED|RingTest#any|seed 7|a gap", "STARTED|RingTest#any|seed 8|"
        )
        self.assertIn("seed 8\n  its JVM exited", output)

    def test_maven_must_succeed_and_run_a_test(self):
        self.campaign(1, "SUCCESSFUL|RingTest#any|seed 1|")
        self.campaign(1, status=0)

    def test_a_known_failure_that_passes_is_reported(self):
        output = self.campaign(0, "SUCCESSFUL|RingTest#any|seed 7|", status=0)
        self.assertIn("remove it from", output)

    def test_a_long_test_is_repeated_with_its_tools(self):
        output = self.campaign(
            1, "FAILED|LongIT#kill|kill()|lost", arguments=["--only", "*IT"]
        )
        self.assertRegex(output, "repeat: .ci/with-tools .* '-Dit.test=LongIT#kill'")

    def test_bad_input_is_refused(self):
        for budget in "0", "nan", "soon":
            self.assertIn("minutes", self.campaign(2, arguments=[budget]))
        self.assertIn("LongIT RingTest", self.campaign(2, arguments=["--only", "Rign"]))
        self.write(".ci/known-failures.txt", "RingTest#any | 7 | a gap |\n")
        self.assertIn("known-failures.txt:1", self.campaign(2))

    def test_the_deadline_ends_a_command_and_its_results(self):
        script = runpy.run_path(str(CAMPAIGN))
        self.assertIsNone(
            script["execute"](["sleep", "300"], self.root / "log", time.time())
        )
        events = self.write(
            "events",
            "1000\tSTARTED\tA#b\tb()\t\n3000\tFAILED\tA#b\tb()\tinterrupted\n40",
        )
        for deadline, status in (2, "STARTED"), (4, "FAILED"):
            results = script["read_results"](events, deadline)
            self.assertEqual([one.status for one in results], [status])


if __name__ == "__main__":
    unittest.main()

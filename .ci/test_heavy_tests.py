"""Tests the choice of heavy tests, in a copy of the sources without Git history."""

import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
RESULT = (
    "Tests run: 2, Failures: {}, Errors: 0, Skipped: {}, Time elapsed: 1 s -- in a.{}\n"
)


class HeavyTestsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        scratch = Path(tempfile.mkdtemp())
        cls.addClassCleanup(shutil.rmtree, scratch)
        cls.root = scratch / "source export"
        shutil.copytree(ROOT, cls.root, ignore=shutil.ignore_patterns(".git", "target"))
        cls.hashes = scratch / "hashes"
        cls.hashes.write_text(cls.heavy_tests("hashes"))
        cls.passes = cls.root / ".ci/heavy-tests.passed"

    @classmethod
    def heavy_tests(cls, *arguments, stdin=""):
        command = [cls.root / ".ci/heavy-tests", *arguments]
        return subprocess.check_output(command, input=stdin, text=True)

    def test_a_change_to_the_core_makes_eight_pool_tests_due(self):
        shutil.copy(self.hashes, self.passes)
        for name in ("ShortfallMessages", "BoundaryLog", "TestPool"):
            with self.subTest(name):
                source = next(self.root.rglob(f"{name}.java"))
                original = source.read_bytes()
                source.write_bytes(original + b"// changed\n")
                due = self.heavy_tests("due").split()
                source.write_bytes(original)
                self.assertEqual(len(due), 8, due)

    def test_a_library_makes_all_tests_due_and_a_release_does_not(self):
        shutil.copy(self.hashes, self.passes)
        poms = {pom: pom.read_text() for pom in self.root.rglob("pom.xml")}
        own = re.findall(r"<version>[^<]*", poms[self.root / "pom.xml"])[0]
        for tag, due in ((own, {"ContainerIT", "JavaLibraryIT"}), ("<netty.version>", None)):
            with self.subTest(tag):
                for pom, text in poms.items():
                    pom.write_text(text.replace(tag, tag + "1"))
                actual = set(self.heavy_tests("due").split())
                for pom, text in poms.items():
                    pom.write_text(text)
                self.assertEqual(actual, due or set(self.hashes.read_text().split()[::2]))

    def test_only_a_pass_without_skips_is_recorded(self):
        self.passes.write_text("")
        results = [(0, 0, "AuditIT"), (1, 0, "FaultsIT"), (0, 1, "HubIT")]
        output = "".join(RESULT.format(*result) for result in results)
        self.heavy_tests("record", self.hashes, stdin=output)
        self.assertEqual(self.heavy_tests("unaffected"), "AuditIT\n")

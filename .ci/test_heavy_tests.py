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

    def due_after_raising(self, version):
        shutil.copy(self.hashes, self.passes)
        for pom in self.root.rglob("pom.xml"):
            text = pom.read_text()
            self.addCleanup(pom.write_text, text)
            pom.write_text(text.replace(version, version + "1"))
        return self.heavy_tests("due").split()

    def test_a_new_library_version_makes_all_tests_due(self):
        due = self.due_after_raising("<ratis.version>")
        self.assertEqual(due, self.hashes.read_text().split()[::2])

    def test_a_release_makes_only_the_tests_of_its_packages_due(self):
        own = re.findall(r"<version>[^<]*", (self.root / "pom.xml").read_text())[0]
        self.assertEqual(self.due_after_raising(own), ["ContainerIT", "JavaLibraryIT"])

    def test_only_a_pass_without_skips_is_recorded(self):
        self.passes.write_text("")
        results = [(0, 0, "AuditIT"), (1, 0, "FaultsIT"), (0, 1, "HubIT")]
        output = "".join(RESULT.format(*result) for result in results)
        self.heavy_tests("record", self.hashes, stdin=output)
        self.assertEqual(self.heavy_tests("unaffected"), "AuditIT\n")

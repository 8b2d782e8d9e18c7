"""Tests what deploy/release refuses before it builds, in a small repository."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
FILES = ["pom.xml", "deploy/release", "deploy/src/main/release-name.sh"]


class ReleaseTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in FILES:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)

    def commit(self):
        git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org"]
        for arguments in ["init"], ["add", "."], ["commit", "--no-gpg-sign", "-mtest"]:
            subprocess.run(
                git + arguments, cwd=self.root, check=True, capture_output=True
            )

    def assert_refused(self, message, *arguments):
        result = subprocess.run(
            ["deploy/release", "--no-image", *arguments],
            cwd=self.root,
            check=False,
            capture_output=True,
            text=True,
        )
        self.assertEqual(result.returncode, 2)
        self.assertIn(message, result.stderr)
        self.assertFalse((self.root / "out").exists())

    def test_a_tag_must_name_the_version(self):
        self.assert_refused("not v0.0.1", "--tag", "v0.0.1", "out")

    def test_sources_need_their_history(self):
        self.assert_refused("in a Git clone", "out")

    def test_changes_must_be_committed(self):
        self.commit()
        with (self.root / "pom.xml").open("a") as pom:
            pom.write("\n")
        self.assert_refused("uncommitted changes", "out")

    def test_other_files_are_not_overwritten(self):
        self.commit()
        self.assert_refused("is not empty", "deploy")

    def test_every_native_package_has_a_pinned_checksum(self):
        lines = (ROOT / "worker/src/main/natives/packages").read_text().splitlines()
        packages = [line for line in lines if line and not line.startswith("#")]
        self.assertTrue(packages)
        for package in packages:
            self.assertRegex(package, r" sha512-[A-Za-z0-9+/]{86}==$")

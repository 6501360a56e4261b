"""The check of a member's settings."""

import tempfile
import unittest
from pathlib import Path
from unittest import mock

from ansible_collections.kvstore.cluster.plugins.module_utils import member


class CheckSettingsTests(unittest.TestCase):
    def test_the_store_is_not_read(self):
        self.assertIn("--settings-only", self.words_for("kvstore check [--user NAME] [--settings-only] [flags]"))

    def test_an_earlier_release_gets_only_flags_that_it_knows(self):
        self.assertEqual(self.words_for("kvstore check [--user NAME] [flags]")[:3], ["check", "--user", "kvstore"])

    def words_for(self, usage):
        """The arguments that a server with this usage gets."""
        with tempfile.TemporaryDirectory() as folder:
            server = Path(folder, "kvstore")
            server.write_text(f'#!/bin/sh\ncase "$*" in *--help) echo "{usage}" ;; *) echo "$*" ;; esac\n')
            server.chmod(0o700)
            with mock.patch.multiple(member, STATE=Path(folder), service=lambda: mock.Mock(user="kvstore")):
                return member.check_settings("", server).split()

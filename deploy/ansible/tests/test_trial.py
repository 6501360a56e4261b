"""The unit that runs a program under the conditions of the service."""

import unittest

from ansible_collections.kvstore.cluster.plugins.module_utils import trial


class TrialTests(unittest.TestCase):
    def test_dependencies_of_the_service_are_left_out(self):
        texts = ["[Unit]\nWants=a\n[Service]\nUser=b\n[Install]\nWantedBy=c", "[Service]\nUser=d\n[Unit]\nConflicts=etcd.service"]
        self.assertEqual(trial.service_lines(texts), ["User=b", "User=d"])

"""A bucket behind TLS with a private authority. Server, keys and home are the test's own."""

import unittest
from dataclasses import replace

import nginx
from harness import bucket
from harness.program import binary, sandbox

VERIFY = f"snapshot verify {bucket.URL} --trust 1:{'ab' * 32}"


class BucketBehindTls(unittest.TestCase):
    def test_the_authority_comes_from_the_flag_the_variable_or_the_profile(self):
        with sandbox(binary("TINTYPE_S3", "../installed/bin/tintype")) as program:
            bucket.serve(program)
            proxy = nginx.start(program, program.env["AWS_ENDPOINT"])
            program.env |= {"AWS_ENDPOINT": proxy.url, "AWS_ALLOW_HTTP": "false"}
            self.assertEqual(program(VERIFY, 5)["error"]["code"], "bad_certificate")

            (program.folder / "config").write_text(f"[default]\nca_bundle = {proxy.ca_file}\n")
            for options, variables in (
                (f"--ca-file {proxy.ca_file}", {}),
                ("", {"AWS_CA_BUNDLE": str(proxy.ca_file)}),
                ("", {"AWS_CONFIG_FILE": "config"}),
            ):
                trusting = replace(program, env=program.env | variables)
                self.assertIn("no snapshot", trusting(f"{VERIFY} {options}", 3)["error"]["message"])

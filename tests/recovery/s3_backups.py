"""Backups in a bucket. These need the program with `s3`."""

import test_backups
from harness import bucket
from harness.scene import serve_bucket


class InBucket(test_backups.InFolder):
    BINARY = ("TINTYPE_S3", "../installed/bin/tintype")
    PLACE, FILES = bucket.URL, bucket.URL.removeprefix("s3://")

    @classmethod
    def prepare(cls):
        serve_bucket(cls.program)
        super().prepare()

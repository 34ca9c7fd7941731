"""What the tests in Python share. Start with `program`, which runs `tintype` in a sandbox."""

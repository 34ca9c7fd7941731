"""A list keeps little in flight, and waits for what is pending."""

import json
from contextlib import ExitStack

from harness.books import Books
from harness.proxy import proxy


class StalledChain(Books):
    def test_an_import_sends_little_and_nothing_twice_while_no_block_comes(self):
        net, posted, waits, while_stalled = self.network({"a": 1, "b": 1}), [], [], []
        node = self.program.url("a")
        self.program(f"tx space create notes --key a/key --dir none --node {node}")
        rows = [(n, "x" * 2000) for n in range(400)]
        stall = self.enterContext(ExitStack())

        def watch(path, body):
            if body and len(body) > 50_000:
                if not posted:
                    stall.enter_context(net.paused("b"))
                posted.extend(len(one) // 2 for one in json.loads(body))
            elif posted and "?wait=" in path and not while_stalled:
                waits.append(path)
                if len(waits) == 5:
                    while_stalled.extend(posted)
                    stall.close()
                # The node would say the same, but only after some seconds.
                answer = {"id": path.split("/")[-1][:64], "status": "pending", "message": "it waits"}
                return 200, json.dumps(answer).encode()
            return None

        with proxy(node, watch) as url:
            file = self.save("notes.csv", rows, "id,note")
            line = f"tx import notes {file} --key-column id --label notes --key a/key --dir none --node {url}"
            self.assert_has(self.program(line), done=400)
        self.assertLess(sum(while_stalled), 400_000)
        self.assertLessEqual(max(while_stalled), 80_000)
        self.assertLess(sum(posted), 400 * 2100)

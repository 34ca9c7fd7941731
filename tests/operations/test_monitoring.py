"""The files of node/deploy/monitoring work with a real Prometheus, and others notice a failure."""

import json
import re
import subprocess
import unittest
from typing import Any
from urllib.parse import urlencode

from harness.program import HTTP, ROOT, TIMEOUT_SECONDS, Program, binary, eventually, fetch, request, sandbox, stop

FILES = ROOT / "node/deploy/monitoring"
VALIDATORS = ["node0", "node1", "node2", "node3"]
# The first follows the whole chain, the second only a space.
FOLLOWERS = ["follower", "reader"]
BOARD_VARIABLES = {"$job": "tintype", "$instance": ".*", "$__rate_interval": "5m"}


def promtool(*words: str, text: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run(["promtool", *words], cwd=FILES, input=text, capture_output=True, text=True)


class Prometheus:
    """Runs with the example configuration, in which only the targets and the intervals differ."""

    def __init__(self, program: Program, nodes: list[str], backup: str) -> None:
        targets = [program.url(f"testnet/{node}").removeprefix("http://") for node in nodes] + [backup]
        example = (FILES / "prometheus.yml").read_text().replace("15s", "1s")
        example = example.replace("alerts.yml", json.dumps(str(FILES / "alerts.yml")))
        (program.folder / "prometheus.yml").write_text(re.sub("targets: .*", f"targets: {targets}", example))
        self.address = f"127.0.0.1:{program.reserve_ports()}"
        flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={self.address}"]
        process = subprocess.Popen(["prometheus", "--log.level=warn", *flags], cwd=program.folder, text=True)
        program.cleanup.callback(stop, process)

    def get(self, path: str, **query: str) -> Any:
        return fetch(f"http://{self.address}/api/v1/{path}?{urlencode(query)}")["data"]

    def values(self, expression: str) -> list[str]:
        values = (series["value"][1] for series in self.get("query", query=expression)["result"])
        return [value for value in values if value != "NaN"]

    def firing(self, name: str) -> list[Any]:
        labels = (alert["labels"] for alert in self.get("alerts")["alerts"] if alert["state"] == "firing")
        return [one for one in labels if one["alertname"] == name]


class Rules(unittest.TestCase):
    def test_each_alert_passes_its_test_and_has_a_runbook(self) -> None:
        for words in ("check config prometheus.yml", "test rules alerts.test.yml"):
            done = promtool(*words.split())
            self.assertEqual(done.returncode, 0, done)
        rules = (FILES / "alerts.yml").read_text()
        names = re.findall(r"- alert: (\w+)", rules)
        self.assertEqual(set(names), set(re.findall(r"alertname: (\w+)", (FILES / "alerts.test.yml").read_text())))
        self.assertEqual(re.findall(r"docs/monitoring.md#(\w+)", rules), [name.lower() for name in names])
        self.assertEqual(re.findall(r"### (Tintype\w+)", (ROOT / "docs/monitoring.md").read_text()), names)


class JsonLog(unittest.TestCase):
    def test_an_error_at_the_start_is_json(self) -> None:
        def last_words(*words: str) -> Any:
            done = program.execute(" ".join(["node", *words]))
            line = json.loads(done.stderr)
            self.assertEqual((done.returncode, line["level"]), (1, "ERROR"))
            self.assertTrue(line["timestamp"] and line["message"], line)
            return line["code"]

        with sandbox(binary()) as program:
            self.assertEqual(last_words("--dir", "nowhere", "--log-format", "json"), "not_a_node")
            program("init --dir paris")
            program.configure("paris", "log_level", 'log_format = "json"\nlog_level')
            self.assertEqual(last_words("--dir", "paris"), "genesis_missing")
            program.configure("paris", "log_level", "no_such_key")
            self.assertEqual(last_words("--dir", "paris"), "config_malformed")


class Outage(unittest.TestCase):
    """One testnet serves all checks."""

    def test_all_nodes_and_prometheus_notice_a_dead_validator(self) -> None:
        with sandbox(binary()) as self.program:
            program = self.program
            program.env["TINTYPE_LOG_FORMAT"] = "json"
            program.start_testnet("--protocol 7 --snapshot-interval 5")
            program("tx upgrade")
            program("tx space create notes")
            program("testnet add follower")
            program("testnet add reader --space notes")
            backup = f"127.0.0.1:{program.reserve_ports()}"
            program.spawn(f"backup backups --node node0 --every 1000 --http {backup}")
            prometheus = Prometheus(program, VALIDATORS + FOLLOWERS, backup)
            self.wait_until_absent([], VALIDATORS + FOLLOWERS)
            self.assertEqual(self.status("reader")["fault_tolerance"]["spare_validators"], 1)

            events = program.cleanup.enter_context(HTTP.open(self.url("node1", "v1/events"), timeout=TIMEOUT_SECONDS))
            program("testnet kill node3")
            program("tx parameter snapshot_interval 6")
            self.check_absence()
            alerts = eventually("the alert fires", lambda: prometheus.firing("TintypeValidatorAbsent"))
            self.assertEqual([alert["validator"] for alert in alerts], ["node3"])
            program("tx transfer alice bob 1")
            self.check_queries(prometheus)
            self.check_metrics()

            before = self.outages("follower")
            program("testnet kill follower")
            program("testnet start follower")
            self.assertEqual(self.outages("follower"), before)
            program("testnet start node3")
            self.wait_until_absent([], VALIDATORS + FOLLOWERS)
            for node in ("node0", "follower"):
                [outage] = self.outages(node)
                self.assertGreater(outage["to_height"], outage["from_height"])
            documents = (json.loads(line[5:]) for line in events if line.startswith(b"data:"))
            alarms = (event["alarm"] for event in documents if "validator node3" in event.get("message", ""))
            self.assertEqual([next(alarms), next(alarms)], ["validator_absent", "validator_back"])
            program("tx validator add follower")
            self.check_logs()

    def url(self, node: str, path: str) -> str:
        return f"{self.program.url(f'testnet/{node}')}/{path}"

    def status(self, node: str) -> Any:
        return fetch(self.url(node, "v1/status"))

    def outages(self, node: str) -> list[Any]:
        return [outage for outage in fetch(self.url(node, "v1/outages"))["outages"] if outage["name"] == "node3"]

    def wait_until_absent(self, names: list[str], observers: list[str]) -> None:
        def knows(node: str) -> bool:
            status = self.status(node)
            source = "votes" if node in VALIDATORS else "reports"
            is_known = status["fault_tolerance"] and status["fault_tolerance"]["source"] == source
            return is_known and [absent["name"] for absent in status["absent_validators"]] == names

        eventually(f"all know that {names} are absent", lambda: all(map(knows, observers)))

    def check_absence(self) -> None:
        observers = VALIDATORS[:3] + FOLLOWERS
        self.wait_until_absent(["node3"], observers)
        for node in observers:
            status = self.status(node)
            tolerance = status["fault_tolerance"]
            self.assertEqual([tolerance[f] for f in ("total_power", "absent_power", "spare_power")], [4, 1, 0])
            self.assertIn("validator node3 is absent", str(status["problems"]))
            [outage], [absent] = self.outages(node), status["absent_validators"]
            self.assertEqual((outage["from"], outage["to"]), (absent["absent_since"], None))

    def check_queries(self, prometheus: Prometheus) -> None:
        board = json.loads((FILES / "grafana.json").read_text())
        queries = [target["expr"] for panel in board["panels"] for target in panel["targets"]]
        for variable in board["templating"]["list"][1:]:
            queries.append(re.sub(r"label_values\((.*), (\w+)\)", r"count by (\2) (\1)", variable["query"]))
        # A comparison with `bool` also returns the series for which it is false.
        [group] = prometheus.get("rules")["groups"]
        queries += [re.sub(r" (==|>=|<=|>|<) ", r" \1 bool ", rule["query"]) for rule in group["rules"]]
        self.assertGreater(len(queries), 40)
        for query in queries:
            for variable, value in BOARD_VARIABLES.items():
                query = query.replace(variable, value)
            eventually(f"`{query}` returns data", lambda query=query: prometheus.values(query))
        missed = 'min(tintype_validator_missed_votes_total{validator="node3"}) > 0'
        eventually("missed votes are counted", lambda: prometheus.values(missed))

    def check_metrics(self) -> None:
        manual = (ROOT / "docs/monitoring.md").read_text()
        for node in ("node0", *FOLLOWERS):
            text = request(self.url(node, "metrics"))[1]
            # The releases have given this metric its name.
            old_name = 'tintype_snapshot_pause_microseconds_max use base unit "seconds" instead of "microseconds"'
            self.assertEqual(promtool("check", "metrics", text=text).stderr.splitlines(), [old_name])
            self.assertIn("\ntintype_absent_validators 1\n", text)
            names = re.findall(r"^# TYPE tintype_(\w+)", text, re.MULTILINE)
            self.assertEqual([name for name in names if f"`{name}`" not in manual], [])
            reasons = re.findall(r'reason="(\w+)"', text)
            self.assertEqual([reason for reason in reasons if f"`{reason}`" not in manual], [])

    def check_logs(self) -> None:
        def lines(node: str) -> list[Any]:
            text = (self.program.folder / f"testnet/{node}/node.log").read_text()
            return [json.loads(line) for line in text.split("\n")[:-1]]

        def is_logged(message: str, **fields: Any) -> None:
            def matches(line: Any) -> bool:
                return message in line.get("message", "") and fields.items() <= line.items()

            eventually(f"the log says: {message}", lambda: any(map(matches, lines("node0"))))

        is_logged("the chain has switched to a new protocol", old_version=7)
        is_logged("a parameter was changed", parameter="snapshot_interval", old_value=5, value=6)
        is_logged("a validator was added", name="follower", old_power=0, power=1)
        is_logged("validator node3 is absent", level="ERROR", alarm="validator_absent")
        is_logged("validator node3 votes again", level="INFO", alarm="validator_back")
        for node in VALIDATORS + FOLLOWERS:
            self.assertTrue(all(line["timestamp"] and line["level"] for line in lines(node)))

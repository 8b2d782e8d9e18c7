#!/usr/bin/env python3
"""Prints the CPU time of a keyless and of a refused request of the largest size, for every HTTP route.

Starts a public pool with default settings on loopback, with one worker. Each measurement comes from
an address of its own. A refused caller has used up its requests of the minute. Linux only.
"""

import argparse
import http.client
import itertools
import json
import os
import re
import ssl
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

ACCESS_TABLE = Path(__file__).parents[4] / "docs/internals/access.md"
PORT = 7319
ADDRESS = f"127.0.0.1:{PORT}"
# The limits of a body, a prompt and a text to tokenize; the costliest of them is reported.
INFERENCE_BYTES = [8 << 20, 4 << 20, 1 << 20]
OTHER_BYTES = [256 << 10]
ENVELOPE_BYTES = 1024
KEYLESS_REQUESTS = 2
REFUSED_REQUESTS = 10
STARTUP_SECONDS = 120
# The field that holds the text, by a part of the path.
TEXT_FIELDS = {
    "chat|messages|apply-template": "messages",
    "rerank": "query",
    "responses|embeddings|embed$": "input",
    "infill": "input_prefix",
    "tokenize|embedding$": "content",
    "completion|generate": "prompt",
}
VISITORS = (f"127.{n // 250 + 1}.{n % 250 + 1}.1" for n in itertools.count())


def cpu_millis(pid: int) -> dict[str, float]:
    """Returns the time of each thread of a JVM, without its JIT compilers."""
    times = {}
    for thread in Path(f"/proc/{pid}/task").iterdir():
        try:
            if "Compiler" not in (thread / "comm").read_text():
                times[thread.name] = int((thread / "schedstat").read_text().split()[0])
        except OSError:
            continue
    return {name: nanos / 1e6 for name, nanos in times.items()}


def bodies(method: str, path: str, model: str) -> list[bytes]:
    if method != "POST":
        return [b""]
    fields = [field for part, field in TEXT_FIELDS.items() if re.search(part, path)]
    sizes = INFERENCE_BYTES if fields else OTHER_BYTES
    field = fields[0] if fields else "name"
    result = []
    for size in sizes:
        text = "word " * ((size - ENVELOPE_BYTES) // 5)
        value = [{"role": "user", "content": text}] if field == "messages" else text
        body = {"model": model, field: value, "max_tokens": 1, "truncate": False}
        result.append(json.dumps(body).encode())
    return result


class Pool:
    def __init__(self, sahkar: str, home: str) -> None:
        self.sahkar, self.home = sahkar, home
        self.environment = os.environ | {"HOME": home, "SAHKAR_WATCHDOG": "off"}
        self.nodes: list[subprocess.Popen[bytes]] = []

    def start(self, model: str) -> None:
        listen = ["--public", ADDRESS, "--listen", ADDRESS, "--no-acme", "--open"]
        self.start_node("coordinator", "init", *listen)
        token = self.run("identity", "token").strip()
        self.start_node("worker", "--join", token, "--memory", "2G")
        self.run("publish", model, "--name", "model")
        authority = f"{self.home}/.local/share/sahkar/coordinator/tls/ca.pem"
        self.tls = ssl.create_default_context(cafile=authority)

    def start_node(self, *arguments: str) -> None:
        log = Path(self.home, arguments[0] + ".log")
        with log.open("w") as out:
            command = [self.sahkar, *arguments]
            self.nodes.append(
                subprocess.Popen(command, stdout=out, stderr=out, env=self.environment)
            )
        deadline = time.monotonic() + STARTUP_SECONDS
        while "is ready" not in log.read_text():
            if time.monotonic() > deadline or self.nodes[-1].poll() is not None:
                raise SystemExit(log.read_text())
            time.sleep(0.2)

    def run(self, *arguments: str) -> str:
        command = [self.sahkar, *arguments]
        return subprocess.check_output(command, env=self.environment, text=True)

    def visitor(self) -> Callable[[str, str, bytes], int]:
        """Returns a new visitor's function that sends a request, and returns its status."""
        connection = http.client.HTTPSConnection(
            ADDRESS, context=self.tls, source_address=(next(VISITORS), 0), timeout=60
        )
        # Without a proxy's header, a request over loopback would count as the host's own.
        headers = {"content-type": "application/json", "x-forwarded-for": "192.0.2.1"}

        def send(method: str, path: str, body: bytes) -> int:
            try:
                connection.request(method, path, body or None, headers)
            except OSError:
                pass  # the response came before the whole body was sent
            try:
                response = connection.getresponse()
            except (OSError, http.client.HTTPException):
                connection.close()
                return 0
            if "event-stream" in response.getheader("content-type", "") or body:
                connection.close()
            else:
                response.read()
            return response.status

        return send

    def cost(
        self, method: str, path: str, body: bytes, refused: bool
    ) -> tuple[float, float, int]:
        """Returns the coordinator's and the worker's milliseconds per request, and the last status."""
        send = self.visitor()
        small = json.dumps({"model": "model", "content": "a"}).encode()
        # Embeddings have an allowance of their own.
        limited = "/embedding" if "embed" in path else "/tokenize"
        while refused and send("POST", limited, small) == 200:
            pass
        count = REFUSED_REQUESTS if refused else KEYLESS_REQUESTS
        before = [cpu_millis(node.pid) for node in self.nodes]
        statuses = [send(method, path, body) for _ in range(count)]
        coordinator, worker = (
            sum(ms - old.get(name, 0) for name, ms in cpu_millis(node.pid).items())
            / count
            for node, old in zip(self.nodes, before, strict=True)
        )
        return coordinator, worker, statuses[-1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sahkar", help="the launcher of a distribution")
    parser.add_argument("model", help="a GGUF file")
    parser.add_argument("--only", default="", help="a pattern that selects routes")
    options = parser.parse_args()
    routes = re.findall(r"`(GET|POST|DELETE) (/[^`]*)`", ACCESS_TABLE.read_text())
    with tempfile.TemporaryDirectory() as home:
        pool = Pool(options.sahkar, home)
        try:
            pool.start(options.model)
            print(
                "| route | keyless: coordinator, ms | worker | status "
                "| refused: coordinator, ms | worker | status |\n" + "|---" * 7 + "|"
            )
            for method, pattern in routes:
                if not re.search(options.only, pattern):
                    continue
                path = re.sub(r"\{[^}]*\}", "model", pattern)
                sizes = bodies(method, path, "model")
                pool.visitor()(method, path, sizes[-1])  # loads the route's classes
                cells = [
                    "{:.0f} | {:.0f} | {}".format(
                        *max(
                            (pool.cost(method, path, body, refused) for body in sizes),
                            key=lambda cost: cost[0] + cost[1],
                        )
                    )
                    for refused in (False, True)
                ]
                print(f"| `{method} {pattern}` | {' | '.join(cells)} |", flush=True)
        finally:
            for node in pool.nodes:
                node.kill()
                node.wait()


if __name__ == "__main__":
    main()

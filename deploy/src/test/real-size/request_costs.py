#!/usr/bin/env python3
"""Prints the CPU time of a keyless and of a refused request of the largest size, for every route.

Starts a public pool with default settings on loopback, with one worker. Each measurement comes from
an address of its own. A refused caller has used up its requests of the minute. Linux only.
"""

import argparse
import base64
import http.client
import itertools
import json
import os
import re
import ssl
import struct
import subprocess
import tempfile
import time
import zlib
from collections.abc import Callable
from pathlib import Path

ACCESS_TABLE = Path(__file__).parents[4] / "docs/internals/access.md"
PORT = 7319
ADDRESS = f"127.0.0.1:{PORT}"
# The limits of a chat, of other bodies, of a prompt and of a text to tokenize.
# The costliest of them is reported.
INFERENCE_BYTES = [32 << 20, 8 << 20, 4 << 20, 1 << 20]
OTHER_BYTES = [256 << 10]
ENVELOPE_BYTES = 1024
# Together close to a request's limit of 500 megapixels.
IMAGES = 7
IMAGE_SIDE = 8000
GRPC = "/sahkar.v1."
UNKNOWN_FIELD = 9999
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


def words(size: int) -> str:
    return "word " * ((size - ENVELOPE_BYTES) // 5)


def varint(value: int) -> bytes:
    rest = value >> 7
    return bytes([value & 127 | 128]) + varint(rest) if rest else bytes([value])


def proto_field(number: int, value: bytes) -> bytes:
    return varint(number << 3 | 2) + varint(len(value)) + value


def grpc_bodies(path: str, model: str) -> list[bytes]:
    """Returns framed requests; the field numbers are those of generation.proto."""
    if "Generation/" not in path:
        messages = [proto_field(UNKNOWN_FIELD, words(n).encode()) for n in OTHER_BYTES]
    else:
        inputs = [words(size).encode() for size in INFERENCE_BYTES]
        if not re.search("Embed|Rerank", path):
            role = proto_field(1, b"user")
            inputs = [proto_field(1, role + proto_field(2, text)) for text in inputs]
            # Chats of empty messages, above and just below the limit on fields.
            inputs[:0] = [proto_field(1, b"") * n for n in (16_000_000, 500_000)]
        messages = [proto_field(1, model.encode()) + proto_field(2, x) for x in inputs]
    return [struct.pack(">BI", 0, len(message)) + message for message in messages]


def image_chat(model: str) -> bytes:
    def chunk(data: bytes) -> bytes:
        return struct.pack(">I", len(data) - 4) + data + zlib.crc32(data).to_bytes(4)

    header = struct.pack(">IIBBBBB", IMAGE_SIDE, IMAGE_SIDE, 8, 2, 0, 0, 0)
    rows = zlib.compress(bytes((1 + 3 * IMAGE_SIDE) * IMAGE_SIDE))
    chunks = (b"IHDR" + header, b"IDAT" + rows, b"IEND")
    png = b"\x89PNG\r\n\x1a\n" + b"".join(map(chunk, chunks))
    url = "data:image/png;base64," + base64.b64encode(png).decode()
    content = [{"type": "image_url", "image_url": {"url": url}}] * IMAGES
    messages = [{"role": "user", "content": content}]
    options = {"model": model, "max_tokens": 1, "cache_prompt": False}
    return json.dumps(options | {"messages": messages}).encode()


def bodies(method: str, path: str, model: str) -> list[bytes]:
    if method != "POST":
        return [b""]
    if path.startswith(GRPC):
        return grpc_bodies(path, model)
    fields = [field for part, field in TEXT_FIELDS.items() if re.search(part, path)]
    sizes = INFERENCE_BYTES if fields else OTHER_BYTES
    field = fields[0] if fields else "name"
    result = []
    for size in sizes:
        text = words(size)
        value = [{"role": "user", "content": text}] if field == "messages" else text
        body = {"model": model, field: value, "max_tokens": 1, "truncate": False}
        result.append(json.dumps(body).encode())
    return result


class Pool:
    def __init__(self, sahkar: str, home: str) -> None:
        self.sahkar, self.home = sahkar, home
        self.environment = os.environ | {"HOME": home, "SAHKAR_WATCHDOG": "off"}
        self.nodes: list[subprocess.Popen[bytes]] = []

    def start(self, model: str, worker_options: list[str]) -> None:
        listen = ["--public", ADDRESS, "--listen", ADDRESS, "--no-acme", "--open"]
        self.start_node("coordinator", "init", *listen)
        token = self.run("identity", "token").strip()
        self.start_node("worker", "--join", token, "--memory", "2G", *worker_options)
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
        proxy = {"x-forwarded-for": "192.0.2.1"}

        def send(method: str, path: str, body: bytes) -> int:
            kind = "grpc" if path.startswith(GRPC) else "json"
            headers = proxy | {"content-type": f"application/{kind}"}
            try:
                connection.request(method, path, body or None, headers)
            except OSError:
                pass  # the response came before the whole body was sent
            try:
                response = connection.getresponse()
                if "event-stream" not in response.getheader("content-type", ""):
                    response.read()
            except OSError, http.client.HTTPException:
                connection.close()
                return 0
            if body or not response.isclosed():
                connection.close()
            return int(response.getheader("grpc-status", response.status))

        return send

    def cost(
        self, method: str, path: str, body: bytes, refused: bool
    ) -> tuple[float, float, int]:
        """Returns the coordinator's and the worker's milliseconds per request, and the last status."""
        send = self.visitor()
        small = json.dumps({"model": "model", "content": "a"}).encode()
        # Embeddings have an allowance of their own.
        limited = "/embedding" if re.search("[Ee]mbed|Rerank", path) else "/tokenize"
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
    parser.add_argument(
        "--images",
        metavar="LLAMA_DIR",
        help="instead count the tokens of images, with this llama.cpp and its libmtmd",
    )
    options = parser.parse_args()
    table = ACCESS_TABLE.read_text()
    routes = re.findall(r"`(GET|POST|DELETE) (/[^`]*)`", table)
    routes += [("POST", GRPC + name) for name in re.findall(r"`(\w+/\w+)`", table)]
    if options.images:
        routes = [("POST", "/v1/chat/completions/input_tokens")]
    with tempfile.TemporaryDirectory() as home:
        pool = Pool(options.sahkar, home)
        try:
            pool.start(
                options.model, ["--llama", options.images] if options.images else []
            )
            print(
                "| route | keyless: coordinator, ms | worker | status "
                "| refused: coordinator, ms | worker | status |\n" + "|---" * 7 + "|"
            )
            for method, pattern in routes:
                if not re.search(options.only, pattern):
                    continue
                path = re.sub(r"\{[^}]*\}", "model", pattern)
                sizes = (
                    [image_chat("model")]
                    if options.images
                    else bodies(method, path, "model")
                )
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

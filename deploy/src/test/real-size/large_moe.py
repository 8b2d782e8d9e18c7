#!/usr/bin/env python3
"""Runs a large mixture of experts from a mock hub on four donors that join one by one.

The model has random weights and Qwen2's vocabulary. The donors set only --memory. One of them
reboots, and then the model is replaced by a version with other attention weights while requests
run. Prints the bytes fetched in each phase, resident against lent memory, and the speed that
'models fit' estimates against the measured one. Exits with 1 if a target is missed, and with 2 if
the run could not be completed. Needs Linux, cc, curl, iproute2, util-linux, gguf and numpy, 1.2
times the model's size in memory, and up to four times its size in TMPDIR.
"""

import argparse
import contextlib
import hashlib
import http.server
import json
import os
import re
import subprocess
import sys
import threading
import time
from pathlib import Path

import gguf
import homes
import numpy as np
import shaped_gguf
from agent_day import ENGLISH, existing_file, log, parse_common_options, run_in_homes
from pool import SetupError, Turn, wait_for

DONORS = 4
LAYERS = 24
USED_EXPERTS = 8
HEAD_SIZE = 128
CONTEXT = 16384
Q8_BLOCK_VALUES, Q8_BLOCK_BYTES = 32, 34
HUB_HOST, HUB_PORT = "10.77.1.1", 8099
CHUNK_BYTES = 1 << 20
RESPONSE_TOKENS = 32
# The KV cache and compute buffers of one stage.
STAGE_OVERHEAD_BYTES = 400e6

MAX_REBOOT_SHARE = 0.1
MAX_REPLACE_SHARE = 0.25
# The worker's JVM comes on top of the lent memory.
MAX_RUNTIME_BYTES = 400e6


def q8_bytes(shape):
    return int(np.prod(shape)) // Q8_BLOCK_VALUES * Q8_BLOCK_BYTES


def tensor_shapes(options, vocabulary):
    """Returns the shapes by name, with as many experts as the file's size allows."""
    width, ffn = options.width, options.width * 3 // 8
    shapes = {"token_embd": (vocabulary, width), "output": (vocabulary, width)}
    shapes["output_norm"] = (width,)
    kv_width = max(HEAD_SIZE, width // 4)
    layer_bytes = (options.gigabytes * 1e9 - 2 * q8_bytes(shapes["output"])) / LAYERS
    layer_bytes -= 2 * q8_bytes((width + kv_width, width))
    experts = max(2 * USED_EXPERTS, int(layer_bytes / q8_bytes((3, ffn, width))) + 1)
    layer = {
        "attn_norm": (width,),
        "attn_q": (width, width),
        "attn_k": (kv_width, width),
        "attn_v": (kv_width, width),
        "attn_output": (width, width),
        "attn_q_norm": (HEAD_SIZE,),
        "attn_k_norm": (HEAD_SIZE,),
        "ffn_norm": (width,),
        "ffn_gate_inp": (experts, width),
        "ffn_gate_exps": (experts, ffn, width),
        "ffn_up_exps": (experts, ffn, width),
        "ffn_down_exps": (experts, width, ffn),
    }
    for n in range(LAYERS):
        shapes |= {f"blk.{n}.{name}": shape for name, shape in layer.items()}
    return shapes


def random_q8(rng, shape):
    """Repeats a prime number of random blocks, which is much faster than drawing every weight."""
    blocks = rng.integers(0, 256, (10_007, Q8_BLOCK_BYTES), np.uint8)
    blocks[:, :2] = np.array([1 / 74 / shape[-1] ** 0.5], np.float16).view(np.uint8)
    return np.resize(blocks, (*shape[:-1], q8_bytes(shape[-1:])))


def write_model(path, options):
    fields = gguf.GGUFReader(options.vocabulary).fields
    shapes = tensor_shapes(options, len(fields["tokenizer.ggml.tokens"].data))
    experts, ffn, width = shapes["blk.0.ffn_up_exps"]
    out = gguf.GGUFWriter(path, "qwen3moe")
    out.add_block_count(LAYERS)
    out.add_context_length(CONTEXT)
    out.add_embedding_length(width)
    out.add_feed_forward_length(ffn * USED_EXPERTS)
    out.add_expert_feed_forward_length(ffn)
    out.add_expert_count(experts)
    out.add_expert_used_count(USED_EXPERTS)
    out.add_head_count(width // HEAD_SIZE)
    out.add_head_count_kv(shapes["blk.0.attn_k"][0] // HEAD_SIZE)
    out.add_key_length(HEAD_SIZE)
    out.add_value_length(HEAD_SIZE)
    out.add_layer_norm_rms_eps(1e-6)
    out.add_file_type(gguf.LlamaFileType.MOSTLY_Q8_0)
    for name, field in fields.items():
        if name.startswith("tokenizer.ggml."):
            out.add_key_value(name, field.contents(), *field.types)
    out.add_chat_template(shaped_gguf.TEMPLATE)
    floats = {name for name in shapes if name.endswith(("norm", "gate_inp"))}
    for name, shape in shapes.items():
        kind = gguf.GGMLQuantizationType["F32" if name in floats else "Q8_0"]
        size = 4 * int(np.prod(shape)) if name in floats else q8_bytes(shape)
        out.add_tensor_info(name + ".weight", shape, np.float32, size, kind)
    out.write_header_to_file()
    out.write_kv_data_to_file()
    out.write_ti_data_to_file()
    rng = np.random.default_rng(1)
    for name, shape in shapes.items():
        if name.endswith("norm"):
            out.write_tensor_data(np.ones(shape, np.float32))
        elif name in floats:
            out.write_tensor_data(rng.standard_normal(shape, np.float32) / width**0.5)
        else:
            out.write_tensor_data(random_q8(rng, shape))
    out.close()
    log(f"Wrote {os.path.getsize(path) / 1e9:.2f} GB, with {experts} experts a layer.")


class Hub:
    """Offers a file as hf.co/test/v1, and as hf.co/test/v2 with one weight changed in each attn_q.

    Every home has the hub's address on its loopback device, so that downloads skip the slow emulation.
    """

    def __init__(self, path, network):
        self.path, self.size = path, os.path.getsize(path)
        self.sent = [0] * len(network.namespaces)
        self.lock = threading.Lock()
        tensors = gguf.GGUFReader(path).tensors
        changed = [t.data_offset + 2 for t in tensors if ".attn_q." in t.name]
        self.changes = {"v1": [], "v2": changed}
        self.digests = {}
        for version in self.changes:
            digest = hashlib.sha256()
            for chunk in self.read(version, 0, self.size):
                digest.update(chunk)
            self.digests[version] = digest.hexdigest()
        for home, namespace in reversed(list(enumerate(network.namespaces))):
            homes.call_libc("setns", namespace, homes.CLONE_NEWNET)
            subprocess.check_call(["ip", "addr", "add", HUB_HOST, "dev", "lo"])
            server = http.server.ThreadingHTTPServer((HUB_HOST, HUB_PORT), HubRequest)
            server.hub, server.home = self, home
            threading.Thread(target=server.serve_forever, daemon=True).start()
        os.environ["HF_ENDPOINT"] = f"http://{HUB_HOST}:{HUB_PORT}"

    def read(self, version, first, end):
        with open(self.path, "rb") as file:
            file.seek(first)
            for start in range(first, end, CHUNK_BYTES):
                chunk = bytearray(file.read(min(CHUNK_BYTES, end - start)))
                for offset in self.changes[version]:
                    if start <= offset < start + len(chunk):
                        chunk[offset - start] ^= 1
                yield chunk


class HubRequest(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        hub, version = self.server.hub, re.search(r"test/(v[12])", self.path)
        wanted = re.match(r"bytes=(\d+)-(\d*)", self.headers.get("Range", ""))
        if not version:
            return self.send_error(404)
        self.send_response(206 if wanted else 200)
        if self.path.startswith("/api/"):
            self.end_headers()
            lfs = {"sha256": hub.digests[version[1]]}
            file = {"rfilename": "moe-Q8_0.gguf", "size": hub.size, "lfs": lfs}
            reply = {"id": version[0], "sha": "1" * 40, "siblings": [file]}
            return self.wfile.write(json.dumps(reply).encode())
        first = int(wanted[1]) if wanted else 0
        end = min(int(wanted[2]) + 1, hub.size) if wanted and wanted[2] else hub.size
        self.send_header("Content-Range", f"bytes {first}-{end - 1}/{hub.size}")
        self.send_header("Content-Length", end - first)
        self.end_headers()
        with contextlib.suppress(ConnectionError):
            for chunk in hub.read(version[1], first, end):
                self.wfile.write(chunk)
                with hub.lock:
                    hub.sent[self.server.home] += len(chunk)

    def log_message(self, *_):
        pass


class LargeMoe:
    def __init__(self, options, pool):
        self.options, self.pool = options, pool
        self.phases, self.results, self.peak = [], [], {}
        write_model("moe.gguf", options)
        self.hub = Hub("moe.gguf", pool.network)
        self.lent = int(options.lend * self.hub.size / DONORS + STAGE_OVERHEAD_BYTES)
        log("Starting the coordinator and installing the donors' copy.")
        pool.start()
        self.key = pool.create_key("user")

    def check(self, description, met):
        self.results.append(("ok    " if met else "FAIL  ") + description)
        log(self.results[-1])

    def start_donor(self, n):
        command = self.pool.as_donor(n, "worker", *self.pool.node_options)
        command += ["--id", f"w{n}", "--listen", f"{homes.address(n)}:7400"]
        command += ["--memory", f"{self.lent >> 20}MiB"]
        self.pool.workers[n] = self.pool.spawn(
            f"w{n}", command, SAHKAR_JOIN=self.pool.token
        )

    def publish(self, version, *arguments):
        """Starts 'publish', which runs until the model is served."""
        command = [self.pool.sahkar, "publish", f"hf.co/test/{version}"]
        return self.pool.spawn("publish", [*command, "--name", "moe", *arguments])

    def wait_for(self, what, condition):
        wait_for(what, condition, self.options.minutes * 60)

    def finish(self, publisher):
        if publisher.wait():
            raise SetupError(f"publish failed: {Path('publish.log').read_text()}")

    def settle(self):
        self.pool.settle(10, self.options.minutes * 60)

    def fetched(self):
        """The bytes so far: from the hub to 'publish', from the hub to donors, and among nodes."""
        among_nodes = 0
        for n in range(1, DONORS + 1):
            command = [*self.pool.network.enter(n), "cat", "/proc/self/net/dev"]
            among_nodes += int(
                re.search(rb"wan: *(\d+)", subprocess.check_output(command))[1]
            )
        return np.array([self.hub.sent[0], sum(self.hub.sent[1:]), among_nodes])

    @contextlib.contextmanager
    def phase(self, name):
        log(name + ".")
        before, started = self.fetched(), time.monotonic()
        yield
        self.phases.append((name, time.monotonic() - started, self.fetched() - before))
        for n, process in self.pool.workers.items():
            status = Path(f"/proc/{process.pid}/status").read_text()
            peak = 1024 * int(re.search(r"VmHWM:\s*(\d+)", status)[1])
            self.peak[n] = max(self.peak.get(n, 0), peak)

    def check_downloads(self, what, max_share):
        share = sum(self.phases[-1][2][1:]) / self.hub.size
        self.check(f"{what} fetched {share:.1%} of the model", share <= max_share)

    def context(self):
        models = json.loads(self.pool.get("/v1/models"))["data"]
        return max(model["context_length"] for model in models)

    def turn(self):
        messages = [{"role": "user", "content": ENGLISH}]
        turn = Turn(self.pool, self.key, "moe", messages, RESPONSE_TOKENS)
        turn.join()
        return turn

    def join(self):
        with self.phase("Publishing with one donor"):
            self.start_donor(1)
            self.settle()
            self.publish("v1")
            self.wait_for("the scan", lambda: self.pool.status()["models"])
            self.settle()
        for n in range(2, DONORS + 1):
            with self.phase(f"Donor {n} joins"):
                self.start_donor(n)
                self.settle()
        state = self.pool.status()["models"][0]
        if state["state"] != "ready":
            raise SetupError(f"The model is not served: {state['explanation']}")
        self.check(f"the context is {self.context()}", self.context() == CONTEXT)

    def compare_speed(self):
        with self.phase("Measuring the speed"):
            estimate = self.pool.command("models", "fit", "hf.co/test/v1")
            turn = [self.turn() for _ in range(2)][-1]  # the first one warms up
        if turn.error:
            raise SetupError(f"A request failed: {turn.error}")
        speed = (turn.completion_tokens - 1) / (turn.ended - turn.first_token_time())
        print(f"{estimate}Measured: {speed:.1f} tokens/s", flush=True)

    def reboot(self):
        with self.phase(f"A donor reboots for {self.options.reboot_seconds} s"):
            shards = self.pool.shards(self.pool.status()["models"][0]["id"])
            n = shards[len(shards) // 2][0]
            self.pool.workers[n].kill()
            time.sleep(self.options.reboot_seconds)
            self.start_donor(n)
            self.settle()
            turn = self.turn()
        self.check_downloads("the reboot", MAX_REBOOT_SHARE)
        self.check(f"a request after it: {turn.error or 'served'}", not turn.error)

    def replace(self):
        with self.phase("Replacing the model while requests run"):
            publisher, turns = self.publish("v2", "--replace"), []
            while publisher.poll() is None:
                turns.append(self.turn())
                time.sleep(1)
            self.finish(publisher)
            self.settle()
            turns.append(self.turn())
        self.check_downloads("the replacement", MAX_REPLACE_SHARE)
        errors = [turn.error for turn in turns if turn.error]
        wait = max(turn.first_token_time() - turn.started for turn in turns)
        self.check(
            f"{len(errors)} of {len(turns)} requests failed, and the longest wait was {wait:.0f} s"
            + "".join(f"\n      {error}" for error in sorted(set(errors))),
            not errors,
        )

    def check_memory(self):
        for n, peak in sorted(self.peak.items()):
            self.check(
                f"w{n}: at most {peak / 1e9:.2f} GB resident, {self.lent / 1e9:.2f} GB lent",
                peak <= self.lent + MAX_RUNTIME_BYTES,
            )

    def print_results(self):
        columns = "seconds", "publish MB", "hub MB", "peers MB"
        print(f"\n{'phase':40}" + "".join(f"{name:>12}" for name in columns))
        for name, seconds, fetched in self.phases:
            values = seconds, *(fetched / 1e6)
            print(f"{name:40}" + "".join(f"{value:12.0f}" for value in values))
        print("'peers' is all other traffic that donors received.\n")
        print(*self.results, sep="\n")


def measure(options, pool):
    run = LargeMoe(options, pool)
    try:
        run.join()
        run.compare_speed()
        run.reboot()
        run.replace()
        run.check_memory()
    finally:
        run.print_results()
    return 0 if all(result.startswith("ok") for result in run.results) else 1


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add(
        "vocabulary",
        type=existing_file,
        help="ggml-vocab-qwen2.gguf, in the folder that ../models/fetch-llama-sources.sh prints",
    )
    add("--gigabytes", type=float, default=8.5, help="the model's size (8.5)")
    add(
        "--width",
        type=int,
        default=2048,
        help="values per row, a multiple of 256; a model under 3 GB needs fewer (2048)",
    )
    add(
        "--lend",
        type=float,
        default=1.1,
        help="the donors' memory as a multiple of the model's size, besides caches (1.1)",
    )
    add("--reboot-seconds", type=int, default=60, help="(60)")
    return parse_common_options(parser, minutes=60)


if __name__ == "__main__":
    sys.exit(run_in_homes(parse_options(), DONORS, measure))

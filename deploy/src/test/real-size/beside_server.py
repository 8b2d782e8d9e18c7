#!/usr/bin/env python3
"""Compares pools of workers with default settings with llama-server, all over HTTP on loopback.

The servers take turns in every round. Each figure is the median over the rounds, and each ratio the
median of the rounds' ratios to llama-server.
"""

import argparse
import contextlib
import json
import os
import random
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from pool import SetupError, wait_for

WORDS = ["river", "stone", "market", "window", "garden", "letter", "engine", "winter"]
SLOTS = 16
PEER = "llama-server"
rng = random.Random(1)


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def get(url):
    with urllib.request.urlopen(url, timeout=30) as response:
        return json.load(response)


class Servers(contextlib.ExitStack):
    """Starts processes, and kills them at the end."""

    def __init__(self, options, folder):
        super().__init__()
        self.options, self.folder = options, folder
        self.processes = []
        self.environment = os.environ | {"HOME": str(folder)}

    def spawn(self, *command):
        with open(self.folder / "log", "a") as log:
            process = subprocess.Popen(
                [str(word) for word in command],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self.environment,
            )
        self.processes.append(process)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def wait_for(self, what, condition):
        def checked():
            if any(process.poll() for process in self.processes):
                raise SetupError(f"A process failed while waiting for {what}.")
            return condition()

        wait_for(what, checked)

    def llama_server(self, *arguments):
        address = free_address()
        self.spawn(
            *(self.options.llama / "llama-server", "--model", self.options.model),
            *("--port", address.split(":")[1], "-c", 16384, "-np", SLOTS, *arguments),
        )
        self.wait_for(PEER, lambda: get(f"http://{address}/health"))
        return address

    def rpc(self, count):
        addresses = [free_address() for _ in range(count)]
        for address in addresses:
            host, port = address.split(":")
            program = self.options.llama / "ggml-rpc-server"
            self.spawn(program, "--port", port, "--threads", os.cpu_count())
            self.wait_for(
                program.name,
                lambda at=(host, port): not socket.create_connection(at).close(),
            )
        return self.llama_server("--rpc", ",".join(addresses), "-ngl", 999)

    def pool(self, workers, models):
        sahkar, address = self.options.sahkar, free_address()
        data = self.folder / f"pool-{workers}"
        self.spawn(
            *(sahkar, "coordinator", "--listen", address, "--data", data),
            *("--raft-listen", free_address(), "--public-visibility", "names"),
        )
        status = f"http://{address}/status"
        self.wait_for("the coordinator", lambda: get(status))
        for n in range(workers):
            self.spawn(
                *(sahkar, "worker", "-c", address, "--data", f"{data}-{n}"),
                *("--listen", free_address(), "--keep-awake", "no"),
                *("--memory", self.options.memory, "--llama", self.options.llama),
            )
            self.wait_for("a worker", lambda n=n: len(get(status)["workers"]) > n)
        for name in models:
            publish = self.spawn(
                *(sahkar, "publish", self.options.model, "--name", name, "-c", address),
                *("--min-stages", workers),
            )
            if publish.wait():
                raise SetupError(f"The model {name} was not published.")
        return address


def complete(address, prompt, tokens, model="a"):
    """Returns the seconds until the first and the last token, and the usage."""
    body = {
        "model": model,
        "prompt": prompt,
        "max_tokens": tokens,
        "ignore_eos": True,
        "seed": rng.randrange(10**6),
        "temperature": 1.0,
        "top_k": 40,
        "top_p": 0.95,
        "min_p": 0,
        "stream": True,
        "stream_options": {"include_usage": True},
    }
    request = urllib.request.Request(
        f"http://{address}/v1/completions",
        json.dumps(body).encode(),
        {"content-type": "application/json"},
    )
    start, times, usage = time.monotonic(), [], {}
    with urllib.request.urlopen(request, timeout=900) as lines:
        for line in lines:
            if line.startswith(b"data: {"):
                event = json.loads(line[6:])
                usage = event.get("usage") or usage
                if event.get("choices"):
                    times.append(time.monotonic() - start)
    return times[0], times[-1], usage


def words(count):
    return " ".join(rng.choices(WORDS, k=count))


def story():
    """A prompt that starts unlike others, so that no server has a part of it cached."""
    return f"{rng.randrange(10**3)} {words(3)}. Here is a long story about these three things. Once"


def one(address, tokens):
    first, last, usage = complete(address, story(), 3 * tokens // 2)
    return (usage["completion_tokens"] - 1) / (last - first)


def prefill(address, tokens):
    first, _, usage = complete(address, words(16 * tokens), 1)
    return usage["prompt_tokens"] / first


def together(address, tokens, models=("a",) * SLOTS):
    start = time.monotonic()
    with ThreadPoolExecutor(len(models)) as threads:
        results = list(
            threads.map(lambda model: complete(address, story(), tokens, model), models)
        )
    return sum(result[2]["completion_tokens"] for result in results) / (
        time.monotonic() - start
    )


def busy(address, tokens):
    """One request's speed beside a program that keeps a core busy, relative to alone."""
    alone = one(address, tokens)
    with subprocess.Popen([sys.executable, "-c", "while True: pass"]) as owner:
        try:
            return one(address, tokens) / alone
        finally:
            owner.kill()


def two_models(address, tokens):
    in_turn = statistics.harmonic_mean(
        [together(address, tokens, [model]) for model in "ab"]
    )
    return in_turn / together(address, tokens, "ab")


CASES = {"one": one, "prefill": prefill, "sixteen": together}
ONE_WORKER_CASES = {
    "two models at once, times their time in turn": two_models,
    "beside a busy core, times the speed alone": busy,
}


def compare(case, addresses, options):
    samples = {name: [] for name in addresses}
    for _ in range(options.rounds):
        for name, speeds in samples.items():
            speeds.append(CASES[case](addresses[name], options.tokens))
    for name, speeds in samples.items():
        ratios = [ours / its for ours, its in zip(speeds, samples[PEER])]
        print(
            f"{case:8} {name:15} {statistics.median(speeds):6.1f} tokens/s",
            f"{statistics.median(ratios):5.2f} ({min(ratios):.2f} to {max(ratios):.2f})",
            flush=True,
        )


def measure(servers, options):
    print("Starting the servers, which takes a few minutes ...", file=sys.stderr)
    addresses = {PEER: servers.llama_server()}
    if options.rpc:
        addresses["RPC, 3 servers"] = servers.rpc(3)
    for count in options.workers:
        addresses[f"pool of {count}"] = servers.pool(count, "ab" if count == 1 else "a")
    for address in addresses.values():
        together(address, options.tokens, "aaaa")
    for case in options.cases:
        compare(case, addresses, options)
    if single := addresses.get("pool of 1"):
        complete(single, story(), options.tokens, "b")
        for label, case in ONE_WORKER_CASES.items():
            ratios = [case(single, options.tokens) for _ in range(options.rounds)]
            print(f"{label}: {statistics.median(ratios):.2f}", flush=True)


def main():
    def path(text):
        return Path(text).resolve(strict=True)

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sahkar", type=path, help="the launcher")
    parser.add_argument("model", type=path, help="a GGUF file")
    parser.add_argument(
        "llama", type=path, help="the folder of llama-server and its libraries"
    )
    parser.add_argument("--rpc", action="store_true", help="add ggml-rpc-server")
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 3])
    parser.add_argument("--cases", nargs="*", choices=CASES, default=list(CASES))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--memory", default="4G", help="what each worker lends")
    parser.add_argument(
        "--tokens",
        type=int,
        default=32,
        help="per concurrent request; a single one has 1.5 times, and a prefill 16 times as many",
    )
    try:
        options = parser.parse_args()
    except OSError as error:
        parser.error(str(error))
    with (
        tempfile.TemporaryDirectory() as folder,
        Servers(options, Path(folder)) as servers,
    ):
        try:
            measure(servers, options)
        except (SetupError, OSError) as error:
            sys.exit(f"{(servers.folder / 'log').read_text()[-2000:]}\n{error}")
        except KeyboardInterrupt:
            sys.exit(130)


if __name__ == "__main__":
    main()

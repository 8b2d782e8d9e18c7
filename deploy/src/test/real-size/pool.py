"""A pool of real processes with TLS, whose workers run in emulated homes, and a streaming client."""

import http.client
import itertools
import json
import os
import re
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

import homes

ADDRESS = homes.address(0) + ":7311"
URL = "https://" + ADDRESS
STARTUP_SECONDS = 300
SILENCE_SECONDS = 300


class SetupError(Exception):
    """The benchmark could not create the situation that it measures."""


def wait_for(what, condition, seconds=STARTUP_SECONDS):
    """Returns the condition's first true value."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
        except OSError:
            pass
        time.sleep(0.5)
    raise SetupError(f"Timed out after {seconds} s while waiting for {what}.")


class Pool:
    """Keeps its files in the current directory. Worker n runs in home n."""

    def __init__(self, sahkar, network, timeout_factor):
        self.sahkar, self.network = sahkar, network
        self.node_options = ["--timeout-factor", timeout_factor]
        self.processes, self.workers = [], {}
        self.tls = self.token = None
        self.url = URL  # where turns are sent

    def start(self):
        """Starts the coordinator, and installs the donors' copy from it."""
        source = Path(__file__).with_name("row_time.c")
        self.run("cc", "-shared", "-fPIC", "-o", "row_time.so", source, "-ldl")
        self.spawn(
            "coordinator",
            [
                self.sahkar,
                "coordinator",
                "init",
                "--listen",
                ADDRESS,
                "--public-visibility",
                "names",
                *self.node_options,
            ],
        )
        wait_for(
            "the coordinator", lambda: "is ready" in Path("coordinator.log").read_text()
        )
        authority = Path(".local/share/sahkar/coordinator/tls/ca.pem")
        self.tls = ssl.create_default_context(cafile=authority)
        uses = len(self.network.namespaces)
        output = self.command(
            "identity", "token", "--role", "worker", "--uses", uses, "--minutes", 600
        )
        self.token = re.search(r"sahkar-join-\S+", output)[0]
        Path("install.sh").write_bytes(self.get("/install.sh"))
        Path("donor").mkdir()
        self.run(
            "sh",
            "install.sh",
            "--no-start",
            "--gpu",
            "off",
            HOME=os.path.abspath("donor"),
            SAHKAR_JOIN=self.token,
        )

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()

    def spawn(self, name, command, **environment):
        # In a session of its own, a node does not take Ctrl-C as a request to drain.
        with open(name + ".log", "a") as log:
            process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *map(str, command)],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                # The scenarios kill and measure a worker by this process id.
                env=os.environ | {"SAHKAR_WATCHDOG": "off"} | environment,
                start_new_session=True,
            )
        self.processes.append(process)
        return process

    def run(self, *command, **environment):
        log = Path("command.log")
        log.unlink(missing_ok=True)
        if self.spawn("command", command, **environment).wait():
            raise SetupError(
                f"{command[0]} {command[1]} failed: {log.read_text()[-1000:]}"
            )
        return log.read_text()

    def command(self, *arguments):
        return self.run(self.sahkar, *arguments)

    def create_key(self, account):
        output = self.command("keys", "create", "--account", account)
        return re.search(r"sk-sahkar-[\w-]+", output)[0]

    def as_donor(self, n, *arguments):
        launcher = os.path.abspath("donor/.local/lib/sahkar/current/bin/sahkar")
        return [
            *self.network.enter(n),
            launcher,
            *arguments,
            "--data",
            os.path.abspath(f"w{n}"),
        ]

    def drain(self, n):
        self.spawn("drain", self.as_donor(n, "drain"))

    def add_worker(self, memory_mb, row_millis, relayed):
        n = len(self.workers) + 1
        if n >= len(self.network.namespaces):
            raise SetupError("No home is left for another worker.")
        command = self.as_donor(n, "worker", *self.node_options)
        command += ["--id", f"w{n}", "--listen", f"{homes.address(n)}:7400"]
        command += [
            "--memory",
            f"{memory_mb}M",
            "--threads",
            1,
            "--gpu",
            "off",
            "--keep-awake",
            "no",
        ]
        command += ["--relay", "always" if relayed else "auto"]
        self.workers[n] = self.spawn(
            f"w{n}",
            command,
            SAHKAR_JOIN=self.token,
            LD_PRELOAD=os.path.abspath("row_time.so"),
            ROW_MILLIS=str(row_millis),
            BATCH_LOG=os.path.abspath(f"w{n}.batches"),
        )

    def settle(self, quiet_seconds=5, timeout_seconds=STARTUP_SECONDS):
        """Waits until all running workers serve their shards, and the placement stays the same."""
        since = {}

        def settled():
            status = self.status()
            present = [worker for worker in status["workers"] if worker["present"]]
            running = {
                f"w{n}" for n, process in self.workers.items() if process.poll() is None
            }
            serving = all(
                [shard["state"] for shard in worker["shards"]]
                == ["serving"] * len(worker["assigned"])
                for worker in present
            )
            if running != {worker["id"] for worker in present} or not serving:
                since.clear()
                return False
            now = time.monotonic()
            return now - since.setdefault(status["generation"], now) > quiet_seconds

        wait_for("the placement", settled, timeout_seconds)

    def get(self, path):
        with urllib.request.urlopen(
            URL + path, timeout=30, context=self.tls
        ) as response:
            return response.read()

    def status(self):
        return json.loads(self.get("/status"))

    def shards(self, model):
        """Returns (worker number, shard) for each serving shard of a model, by first layer."""
        shards = [
            (int(worker["id"][1:]), shard)
            for worker in self.status()["workers"]
            if worker["present"]
            for shard in worker["shards"]
            if shard["model"] == model and shard["state"] == "serving"
        ]
        return sorted(shards, key=lambda pair: pair[1]["blocks"])

    def computed(self, worker, start, end):
        """Returns the rows that a worker computed between two times, and their seconds."""
        log = Path(f"w{worker}.batches")
        lines = log.read_text().split("\n")[:-1] if log.exists() else []
        batches = [[float(field) for field in line.split()] for line in lines]
        batches = [batch for batch in batches if start <= batch[0] < end]
        return int(sum(batch[1] for batch in batches)), sum(
            batch[2] for batch in batches
        )


class Turn(threading.Thread):
    """One streamed chat completion, which starts at once. All times are monotonic."""

    def __init__(self, pool, key, model, messages, max_tokens, **parameters):
        super().__init__(daemon=True)
        # Rejected draft tokens would count as recomputed rows.
        body = {
            "model": model,
            "messages": messages,
            "max_tokens": max_tokens,
            "ignore_eos": True,
            "without_drafts": True,
            "temperature": 1,
            "seed": 1,
            "stream": True,
            "stream_options": {"include_usage": True},
        } | parameters
        headers = {"content-type": "application/json", "authorization": "Bearer " + key}
        self.request = urllib.request.Request(
            pool.url + "/v1/chat/completions", json.dumps(body).encode(), headers
        )
        self.tls, self.text, self.token_times, self.error = pool.tls, "", [], None
        self.prompt_tokens = self.cached_tokens = self.completion_tokens = 0
        self.route = []  # the workers' numbers when the response began
        self.started, self.ended = time.monotonic(), None
        self.start()

    def run(self):
        try:
            with urllib.request.urlopen(
                self.request, timeout=SILENCE_SECONDS, context=self.tls
            ) as lines:
                route = lines.headers.get("x-sahkar-route", "")
                self.route = [int(n) for n in re.findall(r"w(\d+);", route)]
                for line in lines:
                    if line.startswith(b"data: {"):
                        self.on_event(json.loads(line[6:]))
        except urllib.error.HTTPError as error:
            self.error = f"{error.code} {error.read().decode()}"
        except (OSError, http.client.HTTPException) as error:
            self.error = repr(error)
        if not (self.error or self.completion_tokens):
            self.error = "The stream ended without its usage."
        self.ended = time.monotonic()

    def on_event(self, event):
        if "error" in event:
            self.error = event["error"]["message"]
        if usage := event.get("usage"):
            self.prompt_tokens = usage["prompt_tokens"]
            self.completion_tokens = usage["completion_tokens"]
            self.cached_tokens = usage.get("prompt_tokens_details", {}).get(
                "cached_tokens", 0
            )
        if event.get("choices") and (
            text := event["choices"][0]["delta"].get("content")
        ):
            self.text += text
            self.token_times.append(time.monotonic())

    def first_token_time(self):
        return self.token_times[0] if self.token_times else self.ended

    def gaps(self):
        """Returns the (start, end) of each wait between two tokens."""
        return list(itertools.pairwise(self.token_times))

    def longest_gap(self):
        return max((end - start for start, end in self.gaps()), default=0)

#!/usr/bin/env python3
"""Lends a real llama-server or Ollama from a home that accepts no connections, and asks a follower.

text    greedy text beside the engine's own, as a member and as a guest
speed   one chat and 16, beside the same chats sent to the engine in its home
faults  a hang-up, kill -9 of the engine and of a ring in mid-response, and an engine that hangs

Exits with 1 if a target is missed, and with 2 if the run could not be completed. Needs Linux, two
cores, cc, curl, iproute2, iptables, util-linux, gguf and numpy.
"""

import argparse
import json
import os
import signal
import statistics
import subprocess
import sys
import time
import urllib.request
from argparse import Namespace
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import homes
from agent_day import existing_file, log, parse_common_options, run_in_homes
from coordinator_loss import add_coordinators
from overnight_job import FOLLOWER_PORTS, ROUND_TRIP_MILLIS, sign_up
from pool import Pool, SetupError, Turn, wait_for

HOME = 3
ENGINE_ADDRESS = "127.0.0.1:7501"
ENGINE = SimpleNamespace(url="http://" + ENGINE_ADDRESS, tls=None)
SLOTS, CONTEXT = 16, 1024
SPEED_ROUNDS, MIN_RATIO = 3, 0.95
SPEED_TOKENS = {1: 256, SLOTS: 64}  # by the number of chats
STORY = "Write a very long story about a lighthouse keeper and her cat."
# The default of SmolLM2's template. Ollama chooses a template of its own, which has none.
SYSTEM = "You are a helpful AI assistant named SmolLM, trained by Hugging Face"
QUESTIONS = [
    STORY,
    "Write a Python function that sorts a list.",
    "Say नमस्ते and 世界 😀",
]


class Engine:
    """An engine and its worker in one home."""

    def __init__(self, options: Namespace, pool: Pool) -> None:
        self.options, self.pool = options, pool
        self.is_ollama = "ollama" in options.engine.name
        self.start()
        if self.is_ollama:
            Path("Modelfile").write_text(
                f"FROM {options.model}\nPARAMETER num_thread 1\n"
            )
            create = [options.engine, "create", "main"]
            pool.run(*pool.network.enter(HOME), *create, OLLAMA_HOST=ENGINE_ADDRESS)

    def start(self) -> None:
        server = ["-m", self.options.model, "--port", ENGINE_ADDRESS.split(":")[1]]
        server += ["-t", 1, "-np", SLOTS, "-c", SLOTS * CONTEXT]
        self.process = self.pool.spawn(
            "engine",
            [
                *self.pool.network.enter(HOME),
                *["taskset", "-c", self.options.engine_core],
                self.options.engine,
                *(["serve"] if self.is_ollama else server),
            ],
            OLLAMA_HOST=ENGINE_ADDRESS,
            OLLAMA_NUM_PARALLEL=str(SLOTS),
            OLLAMA_CONTEXT_LENGTH=str(CONTEXT),
        )
        url = ENGINE.url + "/v1/models"
        wait_for("the engine", lambda: self.at_home(urllib.request.urlopen, url))

    def at_home(self, function: Callable[..., Any], *arguments: Any) -> Any:
        def call() -> Any:
            os.setns(self.pool.network.namespaces[HOME], os.CLONE_NEWNET)
            return function(*arguments)

        with ThreadPoolExecutor(1) as executor:
            return executor.submit(call).result()

    def lend(self) -> None:
        pool = self.pool
        firewall = ["iptables", "-A", "INPUT", "-i", "wan", "-p", "tcp"]
        pool.run(*pool.network.enter(HOME), *firewall, "--syn", "-j", "DROP")
        command = pool.as_donor(HOME, "worker", *pool.node_options, "--id", f"w{HOME}")
        command += ["--engine", ENGINE.url, "--engine-slots", SLOTS]
        pool.workers[HOME] = pool.spawn(f"w{HOME}", command, SAHKAR_JOIN=pool.token)

    def signal(self, number: int) -> None:
        """Ollama computes in a child process."""
        os.killpg(self.process.pid, number)

    def cpu_seconds(self) -> float:
        output = subprocess.check_output(["pgrep", "-s", str(self.process.pid)])
        stats = [Path(f"/proc/{int(pid)}/stat").read_text() for pid in output.split()]
        ticks = sum(int(n) for stat in stats for n in stat.split()[13:15])
        return ticks / os.sysconf("SC_CLK_TCK")


def chat(target: Any, key: str, question: str, tokens: int) -> Turn:
    messages = [{"role": "system", "content": SYSTEM}]
    messages.append({"role": "user", "content": question})
    neutral = {"temperature": 0, "frequency_penalty": 0, "ignore_eos": False}
    return Turn(target, key, "main", messages, tokens, **neutral)


def finished(turn: Turn) -> Turn:
    turn.join()
    if turn.error:
        raise SetupError(f"A request failed: {turn.error}")
    return turn


def await_route(pool: Pool, key: str, route: list[int]) -> None:
    def is_used() -> bool:
        turn = chat(pool, key, "Hello", 1)
        turn.join()
        return not turn.error and turn.route == route

    wait_for(f"the route {route}", is_used, 120)


def start(options: Namespace, pool: Pool) -> tuple[Engine, str]:
    log("Starting the pool and the engine.")
    pool.network.mbit.value = homes.SERVER_MBIT
    pool.start()
    add_coordinators(pool, FOLLOWER_PORTS)
    pool.url = f"https://{homes.address(0)}:{FOLLOWER_PORTS[0]}"
    engine = Engine(options, pool)
    publish = ["publish", options.model, "--name", "main"]
    if options.scenario == "faults":
        pool.node_options += ["--speed", 200_000_000]  # so that the engine is preferred
        for _ in range(2):
            pool.add_worker(700, row_millis=100, relayed=False)
        pool.settle(1)
        pool.command(*publish, "--min-stages", 2)
        pool.settle()
    else:
        pool.command(*publish, "--no-weights")
    engine.lend()
    pool.network.mbit.value = options.mbit
    key = pool.create_key("member")
    await_route(pool, key, [HOME])
    return engine, key


def own_text(engine: Engine, question: str) -> str:
    """Ollama chooses a template of its own for a chat, so it gets the model's."""
    if not engine.is_ollama:
        return finished(chat(ENGINE, "", question, 64)).text
    turns = [("system", SYSTEM), ("user", question)]
    prompt = "".join(f"<|im_start|>{role}\n{text}<|im_end|>\n" for role, text in turns)
    body = {"model": "main", "raw": True, "stream": False}
    body["prompt"] = prompt + "<|im_start|>assistant\n"
    body["options"] = {"temperature": 0, "num_predict": 64, "repeat_penalty": 1}
    url = ENGINE.url + "/api/generate"
    with urllib.request.urlopen(url, json.dumps(body).encode()) as reply:
        return json.load(reply)["response"]


def text(engine: Engine, pool: Pool, key: str) -> bool:
    """The engine's cache changes its rounding, so each question is asked once before."""
    pool.command("policy", "set", "signup.open=on")
    guest, equal = sign_up(pool), []
    for question in QUESTIONS:
        own = [engine.at_home(own_text, engine, question) for _ in range(2)][-1]
        texts = [finished(chat(pool, one, question, 64)).text for one in (key, guest)]
        equal += [one == own for one in texts]
        if set(texts) != {own}:
            log(f"the engine's own: {own!r}; the pool's: {texts!r}")
    log(f"{sum(equal)} of {len(equal)} texts equal the engine's own")
    return all(equal)


def rate(target: Any, key: str, count: int) -> float:
    """Returns the tokens per second from the first request to the last token."""
    limit = SPEED_TOKENS[count]
    turns = [chat(target, key, f"{STORY} {n}", limit) for n in range(count)]
    tokens = sum(finished(turn).completion_tokens for turn in turns)
    return tokens / (max(turn.ended for turn in turns) - turns[0].started)


def speed(engine: Engine, pool: Pool, key: str) -> bool:
    ratios = []
    pool.command("policy", "set", f"tiers.member.concurrent_sessions={SLOTS}")
    direct = finished(engine.at_home(chat, ENGINE, "", STORY, 1))
    if direct.prompt_tokens != finished(chat(pool, key, STORY, 1)).prompt_tokens:
        raise SetupError("The engine's own template gives another prompt.")
    rate(pool, key, SLOTS)  # warms up
    for count in (1, SLOTS):
        pairs = [
            (engine.at_home(rate, ENGINE, "", count), rate(pool, key, count))
            for _ in range(SPEED_ROUNDS)
        ]
        log(", ".join(f"{pooled:.1f} of {own:.1f}" for own, pooled in pairs))
        own, pooled = (statistics.median(rates) for rates in zip(*pairs, strict=True))
        ratios.append(pooled / own)
        log(f"{count} at once: {pooled:.1f} of {own:.1f} tokens/s, {ratios[-1]:.2f}")
    return min(ratios) >= MIN_RATIO


def hang_up(engine: Engine, pool: Pool, key: str) -> bool:
    turn = chat(pool, key, STORY, 1)
    finished(turn)
    body = json.loads(turn.request.data) | {"max_tokens": 900}
    turn.request.data = json.dumps(body).encode()
    with urllib.request.urlopen(turn.request, context=pool.tls) as lines:
        for _ in range(20):
            lines.readline()
    began, used = time.monotonic(), None
    while used != (used := engine.cpu_seconds()):
        idle_since = time.monotonic()
        time.sleep(0.15)
    log(f"after a hang-up, the engine computed for {idle_since - began:.2f} s")
    return idle_since - began <= 1


def interrupted(pool: Pool, key: str, fault: Callable[[], None], name: str) -> bool:
    """The routes round differently, so a gap or a repeat shows in a count, not in prose."""
    count = ", ".join(map(str, range(1, 13)))
    messages = [{"role": "user", "content": "Count from 1 to 100."}]
    messages.append({"role": "assistant", "content": count + ","})
    greedy = {"temperature": 0, "ignore_eos": False}
    expected = finished(Turn(pool, key, "main", messages, 60, **greedy))
    turn = Turn(pool, key, "main", messages, 60, **greedy)
    while len(turn.token_times) < 10 and turn.is_alive():
        time.sleep(0.01)
    before = len(turn.token_times)
    if not turn.is_alive():
        raise SetupError("The response ended before the fault.")
    fault()
    same = finished(turn).text == expected.text
    if (turn.route == [HOME]) != ("engine" in name):
        raise SetupError(f"The response began on the other route, {turn.route}.")
    log(
        f"{name} after {before} of {turn.completion_tokens} tokens on {turn.route}: "
        f"{'the same text' if same else repr(turn.text)}, a pause of {turn.longest_gap():.1f} s"
    )
    return same and turn.completion_tokens == expected.completion_tokens > before


def faults(engine: Engine, pool: Pool, key: str) -> bool:
    met = [hang_up(engine, pool, key)]
    stop = partial(engine.signal, signal.SIGSTOP)
    met.append(interrupted(pool, key, stop, "a suspended engine"))
    engine.signal(signal.SIGCONT)
    await_route(pool, key, [HOME])
    kill = partial(engine.signal, signal.SIGKILL)
    met.append(interrupted(pool, key, kill, "kill -9 of the engine"))

    def replace_ring() -> None:
        for n in pool.workers.keys() - {HOME}:
            pool.workers[n].kill()
        engine.start()

    met.append(interrupted(pool, key, replace_ring, "kill -9 of the ring"))
    return all(met)


def main() -> int:
    scenarios = {run.__name__: run for run in (text, speed, faults)}
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add("scenario", choices=scenarios)
    add("engine", type=existing_file, help="the program llama-server or ollama")
    add("model", type=existing_file, help="a GGUF file of SmolLM2")
    options = parse_common_options(parser, minutes=20)

    def measure(options: Namespace, pool: Pool) -> int:
        *others, options.engine_core = sorted(os.sched_getaffinity(0))
        if options.scenario == "speed":
            # Like a GPU, the engine's core runs no coordinator, worker or client.
            for pid in (0, pool.network.carrier.pid):
                os.sched_setaffinity(pid, others)
        engine, key = start(options, pool)
        try:
            return 0 if scenarios[options.scenario](engine, pool, key) else 1
        finally:
            engine.signal(signal.SIGKILL)

    return run_in_homes(options, 3, measure, ROUND_TRIP_MILLIS)


if __name__ == "__main__":
    sys.exit(main())

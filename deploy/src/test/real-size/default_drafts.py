#!/usr/bin/env python3
"""Measures the speed between homes that a founder gets without a command for drafts.

MODEL is split over three homes, and SMALL is published beside it. Both have real weights, so the
homes are far enough apart that two cores are not the only limit. Exits with 2 if the run could
not be completed. Needs Linux, cc, curl, iproute2, util-linux, gguf and numpy.
"""

import argparse
import json
import shutil
import statistics
import sys
import urllib.request
from argparse import Namespace
from dataclasses import dataclass, replace
from pathlib import Path
from types import SimpleNamespace

import gguf
import homes
from agent_day import existing_file, log, parse_common_options, run_in_homes
from coordinator_loss import add_coordinators
from pool import Pool, SetupError, Turn, wait_for

HOMES = 3
MEMORY_MB = 2500
ROUND_TRIP_MILLIS = 300
FOLLOWER_PORT, RPC_PORT, SERVER_PORT = 7321, 7500, 7501
# The checks of new shards take the workers' processors for a while.
QUIET_SECONDS = 40
TOKENS, PLAIN_TOKENS, CROWD = 80, 24, 16
WARM_UP = ["Name some rivers."]
PROMPTS = {
    "prose": [
        "Why do leaves change colour in autumn?",
        "Write a note that invites a colleague to a farewell lunch.",
    ],
    "code": [
        "Reply with code only. Write a Python class for a queue of jobs, with add, cancel and run."
    ],
}
# llama.cpp's default of 3 drafts, and the longer lines that suit a distant link.
RPC_DRAFTS = [0, 3, 8, 16]


@dataclass(frozen=True)
class Caller:
    server: Pool | SimpleNamespace
    key: str
    model: str = "main"

    def start(self, prompt: str, max_tokens: int, drafts: bool) -> Turn:
        return Turn(
            self.server,
            self.key,
            self.model,
            [{"role": "user", "content": prompt}],
            max_tokens,
            ignore_eos=False,
            without_drafts=not drafts,
            temperature=0.7,
        )

    def speed(self, prompts: list[str], max_tokens: int, drafts: bool = True) -> float:
        """Returns the tokens per second after the first token, one request at a time."""
        return mean_speed(
            [finish(self.start(prompt, max_tokens, drafts)) for prompt in prompts]
        )

    def ratio(self, rounds: int, max_tokens: int, requests: int = 1) -> float:
        """Returns the median gain from drafts, in rounds that alternate what comes first."""
        ratios = []
        for number in range(rounds):
            speeds = {}
            for drafts in (True, False) if number % 2 else (False, True):
                turns = [
                    self.start(f"Describe day {day + 1} of a walk.", max_tokens, drafts)
                    for day in range(number * requests, (number + 1) * requests)
                ]
                speeds[drafts] = mean_speed([finish(turn) for turn in turns])
            ratios.append(speeds[True] / speeds[False])
        return statistics.median(ratios)


def finish(turn: Turn) -> Turn:
    turn.join()
    if turn.error:
        raise SetupError(f"A request failed: {turn.error}")
    return turn


def mean_speed(turns: list[Turn]) -> float:
    return sum(turn.completion_tokens - 1 for turn in turns) / sum(
        turn.token_times[-1] - turn.token_times[0] for turn in turns
    )


def await_draft_model(pool: Pool, name: str) -> None:
    """Waits until the heads run this draft model; an empty name stands for none."""
    wait_for(
        "the draft model",
        lambda: all(
            (shard["draft_model"] or "").partition("@")[0] == name
            or shard["draft_problem"]
            for worker in pool.status()["workers"]
            for shard in worker["shards"]
            if shard["model"].startswith("main@") and shard["blocks"][0] == 0
        ),
    )


def set_links(pool: Pool, mbit: float, round_trip_millis: int) -> None:
    pool.network.mbit.value = mbit
    pool.network.round_trip_millis.value = round_trip_millis


def report(who: str, caller: Caller, plain: float) -> None:
    for kind, prompts in PROMPTS.items():
        speed = caller.speed(prompts, TOKENS)
        log(f"{who}, {kind}: {speed:.1f} tokens/s, {speed / plain:.2f} times")


def measure_guest(pool: Pool, plain: float) -> None:
    add_coordinators(pool, [FOLLOWER_PORT])
    follower = SimpleNamespace(
        url=f"https://{homes.address(0)}:{FOLLOWER_PORT}", tls=pool.tls
    )
    pool.command("policy", "set", "signup.open=on")
    signup = urllib.request.Request(
        pool.url + "/v1/signup",
        b'{"name": "visitor"}',
        {"content-type": "application/json"},
    )
    with urllib.request.urlopen(signup, context=pool.tls) as reply:
        guest = Caller(follower, json.load(reply)["key"])
    guest.speed(WARM_UP, PLAIN_TOKENS)
    report("a guest at a follower", guest, plain)


def measure_worst_cases(options: Namespace, pool: Pool, member: Caller) -> None:
    pool.command(
        "policy",
        "set",
        f"tiers.member.concurrent_sessions={CROWD}",
        "tiers.member.requests_per_minute=1000",
    )
    log(f"{CROWD} requests: {member.ratio(2, PLAIN_TOKENS, CROWD):.2f} times")

    # With a negated output norm, it is sure of the least likely token.
    shutil.copy(options.small, "wrong.gguf")
    for tensor in gguf.GGUFReader("wrong.gguf", "r+").tensors:
        if tensor.name == "output_norm.weight":
            tensor.data[:] = -tensor.data
    set_links(pool, homes.SERVER_MBIT, 0)
    pool.command("publish", "wrong.gguf", "--name", "wrong")
    pool.command("models", "draft", "main", "wrong")
    await_draft_model(pool, "wrong")
    pool.settle()
    set_links(pool, options.mbit, ROUND_TRIP_MILLIS)
    log(f"a wrong draft model: {member.ratio(2, PLAIN_TOKENS):.2f} times")

    # A pool that has always been on a LAN loads no draft model.
    pool.command("models", "draft", "main", "--none")
    await_draft_model(pool, "")
    set_links(pool, homes.SERVER_MBIT, 0)
    log(f"a LAN: {member.ratio(5, 2 * PLAIN_TOKENS):.2f} times")
    log(f"one machine: {replace(member, model='small').ratio(9, TOKENS):.2f} times")


def measure_rpc(options: Namespace, pool: Pool, plain: float) -> None:
    """Runs llama-server in the first home, with two thirds of the layers in the others."""
    pool.close()
    remote = range(2, HOMES + 1)
    for home in remote:
        server = [options.rpc / "ggml-rpc-server", "--threads", 1, "--port", RPC_PORT]
        server += ["--host", homes.address(home)]
        pool.spawn(f"rpc{home}", pool.network.enter(home) + server)
    fields = gguf.GGUFReader(options.model).fields
    architecture = fields["general.architecture"].contents()
    layers = fields[f"{architecture}.block_count"].contents()
    url = f"http://{homes.address(1)}:{SERVER_PORT}"
    caller = Caller(SimpleNamespace(url=url, tls=None), "")
    for drafts in RPC_DRAFTS:
        command = [options.rpc / "llama-server", "--model", options.model]
        command += ["--host", homes.address(1), "--port", SERVER_PORT]
        command += ["--threads", 1, "--ctx-size", 1024, "--parallel", 1]
        command += ["--rpc", ",".join(f"{homes.address(n)}:{RPC_PORT}" for n in remote)]
        command += ["--n-gpu-layers", layers * len(remote) // HOMES]
        if drafts:
            command += ["--spec-type", "draft-simple", "--model-draft", options.small]
            command += ["--device-draft", "none", "--spec-draft-n-max", drafts]
        set_links(pool, 10 * homes.SERVER_MBIT, 0)
        process = pool.spawn("llama-server", pool.network.enter(1) + command)
        wait_for("llama-server", lambda: urllib.request.urlopen(url + "/health"))
        set_links(pool, options.mbit, ROUND_TRIP_MILLIS)
        if drafts:
            report(f"RPC with {drafts} drafts", caller, plain)
        else:
            speed = caller.speed(WARM_UP, PLAIN_TOKENS)
            log(f"RPC: {speed:.1f} tokens/s, {speed / plain:.2f} times")
        process.kill()
        process.wait()


def measure(options: Namespace, pool: Pool) -> int:
    log("Starting the pool and publishing both models.")
    pool.network.mbit.value = homes.SERVER_MBIT
    pool.start()
    for _ in range(HOMES):
        pool.add_worker(MEMORY_MB, row_millis=0, relayed=False)
    pool.settle(1)
    pool.command("publish", options.small, "--name", "small")
    pool.command("publish", options.model, "--name", "main", "--min-stages", HOMES)
    pool.settle(QUIET_SECONDS)
    await_draft_model(pool, "small")
    pool.network.mbit.value = options.mbit

    member = Caller(pool, pool.create_key("user"))
    member.speed(WARM_UP, PLAIN_TOKENS)
    plain = member.speed(WARM_UP, PLAIN_TOKENS, drafts=False)
    log(f"plain ring: {plain:.2f} tokens/s")
    report("a member", member, plain)
    if options.all:
        measure_guest(pool, plain)
        measure_worst_cases(options, pool, member)
    if options.rpc:
        measure_rpc(options, pool, plain)
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add("model", type=existing_file, help="a GGUF file of up to 2 GB")
    add("small", type=existing_file, help="a GGUF file of a small model")
    add(
        "--all",
        action="store_true",
        help="add a guest at a follower, and the cases in which drafts cannot gain",
    )
    add(
        "--rpc",
        metavar="DIR",
        type=lambda text: Path(text).resolve(),
        help="add llama.cpp's RPC, with llama-server and ggml-rpc-server from this folder",
    )
    options = parse_common_options(parser, minutes=40)
    return run_in_homes(options, HOMES, measure, ROUND_TRIP_MILLIS)


if __name__ == "__main__":
    sys.exit(main())

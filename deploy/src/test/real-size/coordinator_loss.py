#!/usr/bin/env python3
"""Measures how much of a long chat is computed again after its coordinator is killed.

The coordinator is first restarted, between two turns and during one. Then it is one of three, and
the chat moves to another. Exits with 1 if a stage recomputes 1 % or more, and with 2 if the run
could not be completed. Needs Linux, cc, curl, iproute2, util-linux, gguf and numpy.
"""

import argparse
import re
import sys
from pathlib import Path

import homes
import shaped_gguf
from agent_day import (
    Conversation,
    existing_file,
    log,
    parse_common_options,
    run_in_homes,
)
from pool import SetupError, wait_for

STAGES = 2
NEW_TOKENS, RESPONSE_TOKENS = 50, 20
MAX_RECOMPUTED_SHARE = 0.01


def start_coordinator(pool, name, *arguments, **environment):
    command = [pool.sahkar, "coordinator", *arguments, *pool.node_options]
    process = pool.spawn(name, command, **environment)
    wait_for(name, lambda: "is ready" in Path(name + ".log").read_text())
    return process


def add_coordinators(pool, ports):
    output = pool.command("identity", "token", "--role", "coordinator", "--uses", 2)
    token = re.search(r"sahkar-join-\S+", output)[0]
    for port in ports:
        options = ["--data", f"c{port}", "--listen", f"{homes.address(0)}:{port}"]
        options += ["--raft-listen", f"127.0.0.1:{port + 1}"]
        seed = pool.url.removeprefix("https://")
        start_coordinator(pool, f"c{port}", "join", seed, *options, SAHKAR_JOIN=token)


def recomputed_share(pool, chat, event):
    before = chat.tokens
    turn = chat.turn(NEW_TOKENS, RESPONSE_TOKENS)
    if turn.error:
        raise SetupError(f"A request failed: {turn.error}")
    rows = max(pool.computed(n, turn.started, turn.ended)[0] for n in pool.workers)
    again = max(0, rows - (chat.tokens - before))
    log(f"{event}: {again} of {before} tokens again, {turn.cached_tokens} cached")
    return again / before


def measure(options, pool):
    shaped_gguf.write("main.gguf", STAGES, width=128, ffn=256, context=65536)
    log("Starting the coordinator and installing the donors' copy.")
    pool.start()
    coordinator = next(process for process in pool.processes if process.poll() is None)
    for _ in range(STAGES):
        pool.add_worker(options.memory, row_millis=0, relayed=False)
    pool.settle(1)
    pool.command("publish", "main.gguf", "--name", "main", "--min-stages", STAGES)
    chat = Conversation(pool, "agent", shaped_gguf.WORDS)
    log(f"Computing {options.tokens} tokens.")
    chat.turn(options.tokens, RESPONSE_TOKENS)

    coordinator.kill()
    coordinator = start_coordinator(pool, "restarted")
    shares = [recomputed_share(pool, chat, "killed between turns")]
    log("The next turn is meant to fail.")
    chat.turn(NEW_TOKENS, 1000, during=coordinator.kill)
    coordinator = start_coordinator(pool, "restarted-again")
    shares.append(recomputed_share(pool, chat, "killed during a turn"))

    add_coordinators(pool, [7321, 7331])
    chat.turn(1000, RESPONSE_TOKENS)
    coordinator.kill()
    for port in 7321, 7331:
        pool.url = f"https://{homes.address(0)}:{port}"
        shares.append(recomputed_share(pool, chat, f"moved to port {port}"))
    return 0 if max(shares) < MAX_RECOMPUTED_SHARE else 1


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add("--tokens", type=int, default=40000, help="the chat's length (40000)")
    add("--memory", type=int, default=260, help="MB that each worker lends (260)")
    return run_in_homes(parse_common_options(parser, minutes=15), STAGES, measure)


if __name__ == "__main__":
    sys.exit(main())

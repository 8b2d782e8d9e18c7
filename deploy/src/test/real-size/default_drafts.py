#!/usr/bin/env python3
"""Measures the speed between homes that a founder gets without a command for drafts.

MODEL is split over three homes, and SMALL is published beside it. Both have real weights, so the
homes are far enough apart that two cores are not the only limit. Exits with 2 if the run could
not be completed. Needs Linux, cc, curl, iproute2, util-linux, gguf and numpy.
"""

import argparse
import sys

from agent_day import existing_file, log, parse_common_options, run_in_homes
from homes import SERVER_MBIT
from pool import SetupError, Turn, wait_for

HOMES = 3
MEMORY_MB = 2500
ROUND_TRIP_MILLIS = 300
# The checks of new shards take the workers' processors for a while.
QUIET_SECONDS = 40
PROMPTS = {
    "prose": [
        "Why do leaves change colour in autumn?",
        "Write a note that invites a colleague to a farewell lunch.",
    ],
    "code": [
        "Reply with code only. Write a Python class for a queue of jobs, with add, cancel and run."
    ],
}


def speed(pool, key, prompts, max_tokens, drafts):
    """Returns the tokens per second after the first token."""
    tokens = seconds = 0
    for prompt in prompts:
        turn = Turn(
            pool,
            key,
            "main",
            [{"role": "user", "content": prompt}],
            max_tokens,
            ignore_eos=False,
            without_drafts=not drafts,
            temperature=0.7,
        )
        turn.join()
        if turn.error:
            raise SetupError(f"A request failed: {turn.error}")
        tokens += turn.completion_tokens - 1
        seconds += turn.token_times[-1] - turn.token_times[0]
    return tokens / seconds


def heads_draft(pool):
    return all(
        shard["draft_model"] or shard["draft_problem"]
        for worker in pool.status()["workers"]
        for shard in worker["shards"]
        if shard["model"].startswith("main@") and shard["blocks"][0] == 0
    )


def measure(options, pool):
    log("Starting the pool and publishing both models.")
    pool.network.mbit.value = SERVER_MBIT
    pool.start()
    for _ in range(HOMES):
        pool.add_worker(MEMORY_MB, row_millis=0, relayed=False)
    pool.settle(1)
    pool.command("publish", options.small, "--name", "small")
    pool.command("publish", options.model, "--name", "main", "--min-stages", HOMES)
    pool.settle(QUIET_SECONDS)
    wait_for("the draft model", lambda: heads_draft(pool))
    pool.network.mbit.value = options.mbit

    key, warm_up = pool.create_key("user"), ["Name some rivers."]
    speed(pool, key, warm_up, 24, drafts=True)
    plain = speed(pool, key, warm_up, 24, drafts=False)
    print(f"plain ring: {plain:.1f} tokens/s")
    for kind, prompts in PROMPTS.items():
        drafted = speed(pool, key, prompts, 80, drafts=True)
        print(f"{kind}: {drafted:.1f} tokens/s, {drafted / plain:.1f} times")
    return 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add("model", type=existing_file, help="a GGUF file of up to 2 GB")
    add("small", type=existing_file, help="a GGUF file of a small model")
    options = parse_common_options(parser, minutes=20)
    return run_in_homes(options, HOMES, measure, ROUND_TRIP_MILLIS)


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Measures what a second, equal machine adds to a model that fits on the first.

The workers sleep for each layer as a GPU would compute it. Short chats and an agent's turns are
timed on one machine, and again after the second has joined and the agent has worked for a while.
Each time is compared with what 'models fit' estimates. Exits with 1 if a target is missed, and
with 2 if the run could not be completed. Needs Linux, cc, curl, iproute2, util-linux, gguf and numpy.
"""

import argparse
import json
import os
import statistics
import sys
import time

import shaped_gguf
from agent_day import (
    Conversation,
    existing_file,
    log,
    parse_common_options,
    run_in_homes,
)
from pool import SetupError

LAYERS = 16
CONTEXT = 8192
# Per batch and per row: 30 tokens/s, and about 500 prompt tokens/s.
LAYER_MILLIS = "2 0.1"
AGENT_TOKENS, CHAT_TOKENS, RESPONSE_TOKENS = 4000, 30, 100
ROUNDS = 3
# The first chats open links and use shards for the first time.
CHAT_ROUNDS = 9
WORK_SECONDS = 60
LAN_MBIT, LAN_ROUND_TRIP_MILLIS, HOME_ROUND_TRIP_MILLIS = 1000, 0.3, 30

MIN_AGENT_SPEEDUP = 1.3
MIN_CHAT_SPEED = 0.95
MAX_FIT_ERROR = 0.25


class SecondGpu:
    def __init__(self, options, pool):
        self.options, self.pool, self.results = options, pool, []
        os.environ["LAYER_MILLIS"] = LAYER_MILLIS
        shaped_gguf.write("main.gguf", LAYERS, width=128, ffn=256, context=CONTEXT)
        log("Starting the coordinator and installing the donors' copy.")
        pool.start()
        self.client = Conversation(pool, "user", shaped_gguf.WORDS)

    def check(self, description, met):
        self.results.append(("ok    " if met else "FAIL  ") + description)
        log(self.results[-1])

    def join(self):
        self.pool.add_worker(self.options.memory, row_millis=0, relayed=False)
        self.pool.settle(1)

    def turn(self, prompt_tokens, response_tokens=RESPONSE_TOKENS):
        self.client.messages = []
        self.client.turn(prompt_tokens, response_tokens)
        turn = self.client.turns[-1]
        if turn.error:
            raise SetupError(f"A request failed: {turn.error}")
        log(f"{prompt_tokens} tokens on workers {turn.route}: {seconds(turn):.2f} s")
        return turn

    def median_seconds(self, prompt_tokens, rounds):
        turns = [self.turn(prompt_tokens) for _ in range(rounds)]
        return statistics.median(map(seconds, turns))

    def measure(self):
        """Returns the seconds of a short chat and of an agent's turn, and the latter's stages."""
        chat = self.median_seconds(CHAT_TOKENS, CHAT_ROUNDS)
        agent = self.median_seconds(AGENT_TOKENS, ROUNDS)
        last = self.client.turns[-1]
        fit = json.loads(self.pool.command("models", "fit", "main", "--json"))[0]
        token = (last.ended - last.first_token_time()) / (RESPONSE_TOKENS - 1)
        first = self.turn(fit["first_turn_tokens"], 1)
        typical = self.turn(fit["turn_prompt_tokens"], fit["turn_response_tokens"])
        for name, estimate, measured in (
            ("a token", 1 / fit["estimated_tokens_per_second"], token),
            ("a first turn", fit["first_turn_seconds"], seconds(first)),
            ("the typical turn", fit["turn_seconds"], seconds(typical)),
        ):
            self.check(
                f"{name} takes {measured:.3f} s, and was estimated at {estimate:.3f} s",
                abs(estimate / measured - 1) <= MAX_FIT_ERROR,
            )
        return chat, agent, len(last.route)

    def run(self):
        self.join()
        self.pool.command("publish", "main.gguf", "--name", "main")
        chat_before, agent_before, _ = self.measure()
        log("The second machine joins.")
        self.join()
        end = time.monotonic() + WORK_SECONDS
        while time.monotonic() < end:
            self.turn(AGENT_TOKENS)
        chat, agent, stages = self.measure()
        speedup = agent_before / agent
        self.check(
            f"an agent's turn, stages: {stages}, is {speedup:.2f} times as fast",
            stages == 1 if self.options.homes else speedup >= MIN_AGENT_SPEEDUP,
        )
        self.check(
            f"a short chat is {chat_before / chat:.2f} times as fast",
            chat_before / chat >= MIN_CHAT_SPEED,
        )
        print(self.pool.command("models", "fit", "main"), *self.results, sep="\n")
        return 0 if all(result.startswith("ok") for result in self.results) else 1


def seconds(turn):
    return turn.ended - turn.started


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add("--homes", action="store_true", help="two homes with --mbit, instead of a LAN")
    add(
        "--memory",
        type=int,
        default=75,
        help="MB that each machine lends; with 500, the split needs no reload (75)",
    )
    options = parse_common_options(parser, minutes=15)
    options.mbit = options.mbit if options.homes else LAN_MBIT
    round_trip = HOME_ROUND_TRIP_MILLIS if options.homes else LAN_ROUND_TRIP_MILLIS
    return run_in_homes(options, 2, lambda *args: SecondGpu(*args).run(), round_trip)


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Measures what a worker writes to disk while chats take turns in too little memory.

Exits with 1 if the chats' later turns write more than twice their new KV cache, and with 2 if the
run could not be completed. Needs Linux, cc, curl, iproute2, util-linux, gguf and numpy.
"""

import argparse
import re
import sys
from pathlib import Path

import gguf
from agent_day import (
    Conversation,
    existing_file,
    log,
    parse_common_options,
    run_in_homes,
)
from pool import SetupError

CHATS, TURNS = 5, 200
NEW_WORDS, RESPONSE_TOKENS = 4, 4
WORDS = ["a", "the", "of", "to", "in"]
MAX_RATIO = 2
Q8_0_BYTES = 34 / 32


def kv_bytes_per_token(model):
    """Of a Q8_0 cache, which a worker with little memory uses. F16 would halve the ratio."""
    tensors = gguf.GGUFReader(model).tensors
    return Q8_0_BYTES * sum(
        int(t.shape[1]) for t in tensors if re.search(r"attn_[kv].weight", t.name)
    )


def written_bytes(process):
    """As the kernel counts them, so with logs and partial pages."""
    counters = Path(f"/proc/{process.pid}/io").read_text()
    return int(re.search(r"^write_bytes: (\d+)", counters, re.MULTILINE)[1])


def measure(options, pool):
    pool.start()
    pool.add_worker(options.memory, row_millis=0, relayed=False)
    pool.settle(1)
    pool.command("publish", options.model, "--name", "main")
    chats = [Conversation(pool, f"chat{n}", WORDS) for n in range(CHATS)]
    log(f"Starting {CHATS} chats.")
    for words in options.words, NEW_WORDS:
        for chat in chats:
            chat.turn(words, RESPONSE_TOKENS)
    tokens, before = sum(chat.tokens for chat in chats), written_bytes(pool.workers[1])
    turns = [chats[n % CHATS].turn(NEW_WORDS, RESPONSE_TOKENS) for n in range(TURNS)]
    if any(turn.error for turn in turns):
        raise SetupError("A turn has failed.")
    written = written_bytes(pool.workers[1]) - before
    new_tokens = sum(chat.tokens for chat in chats) - tokens
    new = new_tokens * kv_bytes_per_token(options.model)
    cached = sum(t.cached_tokens for t in turns) / sum(t.prompt_tokens for t in turns)
    print(
        f"{TURNS} turns, from {tokens // CHATS} tokens per chat, {cached:.1%} cached:",
        f"{written / 1e6:.1f} MB written for {new / 1e6:.1f} MB of new cache,",
        f"{written / new:.2f} times",
    )
    if written < new / 4:
        raise SetupError("The chats fit in memory; lower --memory.")
    return 0 if written <= MAX_RATIO * new else 1


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add("model", type=existing_file, help="a GGUF file with a chat template")
    add("--words", type=int, default=1500, help="in each first message (1500)")
    add("--memory", type=int, default=330, help="MB that the worker lends (330)")
    return run_in_homes(parse_common_options(parser, minutes=15), 1, measure)


if __name__ == "__main__":
    sys.exit(main())

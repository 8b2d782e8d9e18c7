#!/usr/bin/env python3
"""Runs an agent beside another account's chat on three stages in emulated homes.

The agent's context grows in turns. Then a stage is killed, one is drained, one goes offline, and
the pool swaps to another model and back. Exits with 1 if a target is missed, and with 2 if the
run could not be completed. Needs Linux, cc, curl, iproute2, util-linux, gguf and numpy.
"""

import argparse
import contextlib
import dataclasses
import json
import os
import random
import shutil
import signal
import sys
import tempfile
import threading
import time
from pathlib import Path

import gguf
import homes
import shaped_gguf
from pool import Pool, SetupError, Turn, wait_for

STAGES = ["head", "middle", "tail"]
MAX_WORKERS = 9
ROUND_TRIP_MILLIS = 30
GROWTH_TURNS = 10
SHORT_PROMPT_TOKENS = 16
RESPONSE_TOKENS = 64
MAX_TEMPLATE_TOKENS = 64
# So large that no worker can take over a second layer when another is offline.
LAYER_BYTES = 12 << 20

MAX_ROWS_PER_NEW_TOKEN = 1.05
MAX_KILL_STALL_IN_REPLAYS = 1.2
MAX_DRAIN_STALL_SECONDS = 2
MIN_CHAT_SPEED_SHARE = 0.5

# One token each, with the space before it, in the vocabularies of common models.
ENGLISH = "the of and to in is that for it as with on be at by this from or an are not but all one we can"
STARTED = time.monotonic()


def log(message):
    print(f"{time.monotonic() - STARTED:5.0f} s  {message}", flush=True)


class Conversation:
    """One account's messages and turns. A failed turn is recorded, and leaves the messages as they were."""

    def __init__(self, pool, account, words):
        self.pool, self.account, self.words = pool, account, words
        self.key, self.random = pool.create_key(account), random.Random(account)
        self.messages, self.tokens, self.turns = [], 0, []

    def turn(
        self, prompt_tokens, max_tokens=RESPONSE_TOKENS, during=None, model="main"
    ):
        """Runs a turn, and calls `during` after its first tokens."""
        text = "".join(
            " " + word for word in self.random.choices(self.words, k=prompt_tokens)
        )
        messages = [*self.messages, {"role": "user", "content": text}]
        turn = Turn(self.pool, self.key, model, messages, max_tokens)
        if during:
            while turn.is_alive() and len(turn.token_times) < 4:
                time.sleep(0.01)
            during()
        turn.join()
        self.turns.append(turn)
        if turn.error:
            log(f"A turn of the {self.account} FAILED: {turn.error}")
            time.sleep(5)
        else:
            self.messages = [*messages, {"role": "assistant", "content": turn.text}]
            self.tokens = turn.prompt_tokens + turn.completion_tokens
        return turn

    def restart(self):
        self.messages, self.tokens = [], 0


@dataclasses.dataclass
class Phase:
    name: str
    seconds: float
    context: int
    new_tokens: int
    rows: dict  # the agent's, by surviving stage
    longest_gap: float


class AgentDay:
    def __init__(self, options, pool):
        self.options, self.pool = options, pool
        self.phases, self.stage_of = [], {}
        self.memory_mb = 330 if options.model else 100 + options.width // 100
        log("Starting the coordinator and installing the donors' copy.")
        pool.start()
        # As with a large model, a worker has memory for only one stage.
        cells = 16384 if options.model else 65536
        pool.command(
            "policy",
            "set",
            f"pool.kv_positions={cells}",
            f"pool.min_kv_positions={cells}",
        )
        if options.model:
            # Probes of audits would count as the agent's rows, and weigh much in a short context.
            pool.command("policy", "set", "pool.audit_interval_millis=0")
        log("Starting three workers, of which w2 is relayed.")
        for relayed in (False, True, False):
            pool.add_worker(self.memory_mb, options.row_millis, relayed)
        words = ENGLISH.split() if options.model else shaped_gguf.WORDS
        self.agent = Conversation(pool, "agent", words)
        self.chat = Conversation(pool, "chat", words)
        if not options.model:
            ffn = LAYER_BYTES // 6 // options.width
            shaped_gguf.write(
                "main.gguf", layers=3, width=options.width, ffn=ffn, context=65536
            )
        pool.settle(0)
        self.publish(options.model or "main.gguf", "main")
        model = json.loads(pool.get("/v1/models"))["data"][0]
        self.model_id, self.context = (
            pool.status()["models"][0]["id"],
            model["context_length"],
        )
        self.tokens = options.tokens or min(40_000, self.context * 3 // 4)
        self.width = options.width
        if options.model:
            reader = gguf.GGUFReader(options.model)
            self.width = next(
                field
                for name, field in reader.fields.items()
                if name.endswith(".embedding_length")
            ).contents()
        self.log_placement()

    def publish(self, file, name):
        self.pool.command("publish", file, "--name", name, "--min-stages", 3)
        self.pool.settle()

    def shards(self):
        """Returns the main model's (worker, shard) pairs by stage, and notes each worker's stage."""
        shards = self.pool.shards(self.model_id)
        spans = sorted({tuple(shard["blocks"]) for _, shard in shards})
        if len(spans) != len(STAGES):
            raise SetupError(
                f"The model has the spans {spans} instead of three stages."
            )
        by_stage = {
            stage: [pair for pair in shards if tuple(pair[1]["blocks"]) == span]
            for stage, span in zip(STAGES, spans)
        }
        self.stage_of |= {
            worker: stage for stage in STAGES for worker, _ in by_stage[stage]
        }
        return by_stage

    def log_placement(self):
        log(
            "Placement: "
            + "; ".join(
                f"{stage} "
                + ", ".join(f"w{n} ({shard['kv_cells']} cells)" for n, shard in pairs)
                for stage, pairs in self.shards().items()
            )
        )

    def agent_worker(self, stage):
        """The worker of a stage on the route of the agent's last turn."""
        return self.agent.turns[-1].route[STAGES.index(stage)]

    def add_spare(self, stage):
        """Adds workers until the planner has given the stage a second replica."""
        while len(self.shards()[stage]) < 2:
            # All are relayed, so that the route keeps a relayed stage.
            for _ in range(3 if len(self.pool.workers) == 3 else 1):
                self.pool.add_worker(self.memory_mb, self.options.row_millis, True)
            self.pool.settle()
            self.log_placement()

    def chat_turn(self, model="main"):
        self.chat.restart()
        return self.chat.turn(SHORT_PROMPT_TOKENS, model=model)

    @contextlib.contextmanager
    def phase(self, name, replaced=None, with_chat=True):
        """Measures the agent's turns in the block. Rows of the stage `replaced` are not counted."""
        log(f"== {name}")
        start, tokens, done = time.monotonic(), self.agent.tokens, threading.Event()

        def keep_chatting():
            while with_chat and not done.is_set():
                self.chat_turn()

        chatter = threading.Thread(target=keep_chatting, daemon=True)
        chatter.start()
        yield
        done.set()
        chatter.join()
        end = time.monotonic()
        self.shards()
        # The last token of a response is not computed.
        chat_rows = sum(
            turn.prompt_tokens - turn.cached_tokens + turn.completion_tokens - 1
            for turn in self.chat.turns
            if turn.started >= start and not turn.error
        )
        rows = {stage: -chat_rows for stage in STAGES if stage != replaced}
        for worker, stage in self.stage_of.items():
            if stage != replaced:
                rows[stage] += self.pool.computed(worker, start, end)[0]
        gap = max(
            turn.longest_gap() for turn in self.agent.turns if turn.started >= start
        )
        self.phases.append(
            Phase(
                name,
                end - start,
                self.agent.tokens,
                self.agent.tokens - tokens,
                rows,
                gap,
            )
        )
        log(f"{self.phases[-1].new_tokens} new tokens; rows by stage: {rows}")

    def agent_turn(self, prompt_tokens=SHORT_PROMPT_TOKENS, **options):
        turn = self.agent.turn(prompt_tokens, **options)
        log(
            f"agent: {turn.cached_tokens} of {turn.prompt_tokens} tokens cached, first token after {turn.first_token_time() - turn.started:.1f} s, longest gap {turn.longest_gap():.1f} s"
        )
        return turn

    def grow(self):
        """Returns the chat's tokens per second alone, and during the agent's prompts."""
        self.chat_turn()  # warms up the links
        with self.phase("growth"):
            while (missing := self.tokens - self.agent.tokens) > 0:
                self.agent_turn(
                    min(missing, self.tokens // GROWTH_TURNS), max_tokens=16
                )
        prompts = [(turn.started, turn.first_token_time()) for turn in self.agent.turns]
        beside = [
            gap
            for turn in self.chat.turns
            for gap in turn.gaps()
            if any(gap[0] < end and gap[1] > start for start, end in prompts)
        ]
        # Measured last, when the JIT compilers have finished.
        alone = [gap for _ in range(2) for gap in self.chat_turn().gaps()]
        return tokens_per_second(alone), tokens_per_second(beside)

    def prepare(self, stage):
        """Gives the stage a spare. Returns the agent's worker there, and a turn beside the chat without a fault."""
        self.add_spare(stage)
        with self.phase(f"spare {stage}"):
            turn = self.agent_turn(max_tokens=16)
        return self.agent_worker(stage), turn

    def kill(self):
        """Returns the stall, and the time that one stage needs to replay the context."""
        stage = self.options.kill
        victim, _ = self.prepare(stage)
        with self.phase(f"kill -9 of the {stage}", replaced=stage):
            turn = self.agent_turn(during=self.pool.workers[victim].kill)
        start, end = max(
            turn.gaps(),
            key=lambda gap: gap[1] - gap[0],
            default=(turn.started, turn.ended),
        )
        rows, seconds = max(
            self.pool.computed(n, start, end) for n, _ in self.shards()[stage]
        )
        # A replay is limited by the spare's computation, or by the uplink that carries its F16 rows.
        link_seconds = (
            0 if stage == "head" else self.width * 16 / (self.options.mbit * 1e6)
        )
        return end - start, turn.prompt_tokens * max(
            seconds / max(rows, 1), link_seconds
        )

    def drain(self):
        """Returns the longest gap between tokens, or the longest delay of a first token."""
        stage = self.options.drain
        victim, usual = self.prepare(stage)
        process = self.pool.workers[victim]
        with self.phase(f"drain of the {stage}", replaced=stage):
            turns = [self.agent_turn(during=lambda: self.pool.drain(victim))]
            while process.poll() is None:
                turns.append(self.agent_turn())
            log(f"w{victim} has exited.")
            turns.append(self.agent_turn())
        usual_wait = usual.first_token_time() - usual.started
        return max(
            max(turn.longest_gap(), turn.first_token_time() - turn.started - usual_wait)
            for turn in turns
        )

    def remove_spares(self):
        with self.phase("after the drain", with_chat=False):
            self.agent_turn(max_tokens=16)
        route = [self.agent_worker(stage) for stage in STAGES]
        for n, process in self.pool.workers.items():
            if n not in route:
                process.kill()
                process.wait()
        self.pool.settle()
        self.log_placement()

    def go_offline(self):
        stage, offline = self.options.offline, self.pool.network.offline
        victim = self.agent_worker(stage)

        def outage():
            offline[victim] = True
            time.sleep(self.options.offline_seconds)
            offline[victim] = False
            log(f"w{victim} is online again.")

        with self.phase(f"{stage} offline for {self.options.offline_seconds} s"):
            self.agent_turn(during=outage)
            self.agent_turn()

    def swap(self):
        log("Publishing another model, which displaces the agent's.")
        # It takes about as much memory as the agent's model.
        ffn = 24_576 if self.options.model else 64
        shaped_gguf.write("other.gguf", layers=3, width=1024, ffn=ffn, context=65536)
        self.pool.command("publish", "other.gguf", "--name", "other", "--min-stages", 3)
        self.chat_turn("other")
        wait_for(
            "the agent's model to be unloaded",
            lambda: not self.pool.shards(self.model_id),
            30,
        )
        with self.phase("swap back", with_chat=False):
            self.agent_turn()

    def fill_context(self):
        with self.phase("to the full context"):
            prompt_tokens = self.context - self.agent.tokens - 2 * MAX_TEMPLATE_TOKENS
            if prompt_tokens > 0:
                self.agent_turn(prompt_tokens, max_tokens=16)
            # The pool ends this response at the end of the context.
            self.agent_turn(1, max_tokens=2 * MAX_TEMPLATE_TOKENS)

    def run(self):
        """Yields each target's description and whether it is met, as soon as that is known."""
        alone, beside = self.grow()
        yield (
            f"chat: {alone:.1f} tokens/s alone, {beside:.1f} beside the agent's prompts; at least {MIN_CHAT_SPEED_SHARE:.0%}",
            beside >= MIN_CHAT_SPEED_SHARE * alone > 0,
        )
        stall, replay = self.kill()
        yield (
            f"kill: stall of {stall:.1f} s, one stage's replay takes {replay:.1f} s; at most {MAX_KILL_STALL_IN_REPLAYS} times",
            stall <= MAX_KILL_STALL_IN_REPLAYS * replay,
        )
        stall = self.drain()
        yield (
            f"drain: stall of {stall:.1f} s; under {MAX_DRAIN_STALL_SECONDS} s",
            stall < MAX_DRAIN_STALL_SECONDS,
        )
        self.remove_spares()
        self.go_offline()
        self.swap()
        if self.options.model:
            self.fill_context()
        ratio = max(self.rows_per_new_token(stage) for stage in STAGES)
        yield (
            f"surviving stages: {ratio:.3f} rows per new token; at most {MAX_ROWS_PER_NEW_TOKEN}",
            ratio <= MAX_ROWS_PER_NEW_TOKEN,
        )
        turns = self.agent.turns + self.chat.turns
        failed = sum(bool(turn.error) for turn in turns)
        yield f"turns: {failed} of {len(turns)} failed; none may", failed == 0

    def rows_per_new_token(self, stage):
        phases = [phase for phase in self.phases if stage in phase.rows]
        return sum(phase.rows[stage] for phase in phases) / sum(
            phase.new_tokens for phase in phases
        )

    def print_phases(self):
        print(
            "\n| phase | seconds | context | new tokens | rows of the busiest surviving stage | longest gap, s |"
        )
        print("|---|---|---|---|---|---|")
        for phase in self.phases:
            print(
                f"| {phase.name} | {phase.seconds:.0f} | {phase.context:,} | {phase.new_tokens:,} | {max(phase.rows.values()):,} | {phase.longest_gap:.1f} |"
            )


def tokens_per_second(gaps):
    return len(gaps) / sum(end - start for start, end in gaps) if gaps else 0


def existing_file(text):
    if not Path(text).is_file():
        raise argparse.ArgumentTypeError(f"{text} is not a file")
    return Path(text).resolve()


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add(
        "--model",
        type=existing_file,
        help="a GGUF file of about 150 MB; the agent then ends at its full context",
    )
    add(
        "--tokens",
        type=int,
        help="the context before the first fault (40000, or 3/4 of a smaller model's)",
    )
    add(
        "--width", type=int, default=2048, help="values per row, without --model (2048)"
    )
    add(
        "--row-millis",
        type=float,
        help="time added to each row on each stage (2, or 0 with --model)",
    )
    add("--kill", choices=STAGES, default="middle", help="(middle)")
    add("--drain", choices=STAGES, default="tail", help="(tail)")
    add("--offline", choices=STAGES, default="middle", help="(middle)")
    add("--offline-seconds", type=int, default=60, help="(60)")
    options = parse_common_options(parser, minutes=30)
    if options.row_millis is None:
        options.row_millis = 0 if options.model else 2
    return options


def parse_common_options(parser, minutes):
    """Adds the options that run_in_homes reads."""
    add = parser.add_argument
    add("--mbit", type=float, default=20, help="each home's uplink (20)")
    add(
        "--timeout-factor",
        type=int,
        default=1,
        help="of all nodes, for a busy machine (1)",
    )
    add(
        "--minutes",
        type=int,
        default=minutes,
        help=f"give up after this time ({minutes})",
    )
    add(
        "--logs",
        type=lambda text: Path(text).resolve(),
        help="copy the nodes' logs to this folder",
    )
    return parser.parse_args()


def isolate(folder):
    """Keeps the user's settings and proxies away from the nodes."""
    os.chdir(folder)
    for name in list(os.environ):
        if name.lower().endswith("_proxy") or name.startswith(("XDG_", "SAHKAR_API")):
            del os.environ[name]
    os.environ.update(HOME=folder, SAHKAR_FETCH_LLAMA="off")


def on_alarm(*_):
    raise SetupError("The run took longer than --minutes allows.")


def measure(options, pool):
    day, results = AgentDay(options, pool), []
    try:
        for description, met in day.run():
            results.append(("ok    " if met else "FAIL  ") + description)
            log(results[-1])
    finally:
        day.print_phases()
        print("", *results, sep="\n")
    return 0 if all(result.startswith("ok") for result in results) else 1


def run_in_homes(options, count, measure, round_trip_millis=ROUND_TRIP_MILLIS):
    """Returns measure(options, pool), run in a temporary folder and a network of its own."""
    if "AGENT_DAY_NAMESPACE" not in os.environ:
        os.environ["AGENT_DAY_NAMESPACE"] = "1"
        user = ["--map-root-user"] if os.getuid() else []
        os.execvp(
            "unshare", ["unshare", *user, "--net", sys.executable, "-B", *sys.argv]
        )
    with tempfile.TemporaryDirectory(prefix="agent-day-") as folder:
        isolate(folder)
        network = homes.Homes(count, options.mbit, round_trip_millis)
        pool = Pool(options.sahkar, network, options.timeout_factor)
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        signal.signal(signal.SIGALRM, on_alarm)
        signal.alarm(options.minutes * 60)
        try:
            return measure(options, pool)
        except SetupError as error:
            print(error, file=sys.stderr)
            return 2
        except KeyboardInterrupt:
            return 130
        finally:
            pool.close()
            if options.logs:
                options.logs.mkdir(parents=True, exist_ok=True)
                for pattern in (
                    "*.log",
                    "*.batches",
                    "w*/logs/*.log",
                    ".local/share/sahkar/logs/*.log",
                ):
                    for file in Path().glob(pattern):
                        shutil.copy(
                            file, options.logs / "-".join(file.parts).lstrip(".")
                        )


if __name__ == "__main__":
    sys.exit(run_in_homes(parse_options(), MAX_WORKERS, measure))

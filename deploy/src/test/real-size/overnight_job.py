#!/usr/bin/env python3
"""Runs jobs of many rows on a pool of real processes between homes.

loops   plain loops at a public pool's limits, and a worker that restarts; needs openai
faults  'sahkar batch' through a killed worker, a killed leader and its own kill
speed   'sahkar batch' beside fixed concurrencies, on two replicas of a split model
chat    a member's chat, alone and beside a job

Exits with 1 if a target is missed, and with 2 if the run could not be completed. Needs Linux, cc,
curl, iproute2, util-linux, gguf and numpy.
"""

import argparse
import json
import random
import re
import statistics
import subprocess
import sys
import time
import urllib.request
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import homes
from agent_day import ENGLISH, existing_file, log, parse_common_options, run_in_homes
from coordinator_loss import add_coordinators
from pool import Pool, SetupError, Turn, wait_for

ROUND_TRIP_MILLIS = 60
FOLLOWER_PORTS = [7321, 7331]
AUTHORITY = ".local/share/sahkar/coordinator/tls/ca.pem"
LOOP_ROWS, BURST_ROWS, FAULT_ROWS, LARGE_ROWS, SPEED_ROWS = 300, 70, 5000, 500_000, 256
RESTART_SECONDS = 20
MAX_TOKENS = 8
CONCURRENCIES = [1, 8, 32, 128]
SERVER_SLOTS = [16]
SERVER_URL = "http://127.0.0.1:7501"
CHAT_ROUNDS, CHAT_TOKENS = 5, 32
MIN_RATIO = 0.9


def start(
    options: Namespace, pool: Pool, workers: int, stages: int, followers: bool = False
) -> None:
    """With followers, requests go to one of them. They take CPU time from the workers."""
    log("Starting the pool.")
    pool.network.mbit.value = homes.SERVER_MBIT
    pool.start()
    if followers:
        add_coordinators(pool, FOLLOWER_PORTS)
        pool.url = f"https://{homes.address(0)}:{FOLLOWER_PORTS[0]}"
    for _ in range(workers):
        pool.add_worker(options.memory, row_millis=0, relayed=False)
    pool.settle(1)
    pool.command("publish", options.model, "--name", "main", "--min-stages", stages)
    pool.settle(10)
    log(f"shards: {[(n, shard['blocks']) for n, shard in pool.shards(model_id(pool))]}")
    pool.network.mbit.value = options.mbit


def model_id(pool: Pool) -> str:
    return pool.status()["models"][0]["id"]


def set_public_limits(pool: Pool) -> None:
    limits = [
        "requests_per_minute=60",
        "tokens_per_day=5000000",
        "concurrent_sessions=4",
    ]
    member = [f"tiers.member.{limit}" for limit in limits]
    pool.command("policy", "set", "signup.open=on", *member)


def post(pool: Pool, url: str, key: str, body: dict[str, Any]) -> dict[str, Any]:
    headers = {"content-type": "application/json", "authorization": "Bearer " + key}
    request = urllib.request.Request(url, json.dumps(body).encode(), headers)
    with urllib.request.urlopen(request, context=pool.tls) as reply:
        return json.load(reply)


def sign_up(pool: Pool) -> str:
    return post(pool, pool.url + "/v1/signup", "", {"name": "student"})["key"]


def rows(count: int, seed: int, shared_words: int = 100) -> list[dict[str, Any]]:
    """Each has the same instructions, and a text of its own."""
    choose = partial(random.Random(seed).choices, ENGLISH.split())
    instructions = {"role": "system", "content": " ".join(choose(k=shared_words))}
    return [
        {
            "model": "main",
            "messages": [
                instructions,
                {"role": "user", "content": " ".join(choose(k=15))},
            ],
            "max_tokens": MAX_TOKENS,
            "ignore_eos": True,
        }
        for _ in range(count)
    ]


def count_lost(send: Any, bodies: list[dict[str, Any]], threads: int) -> int:
    with ThreadPoolExecutor(threads) as executor:
        errors = [
            f.exception() for f in [executor.submit(send, body) for body in bodies]
        ]
    for error in {str(error) for error in errors if error}:
        log(error)
    return sum(error is not None for error in errors)


def chat_call(pool: Pool, key: str, url: str = "") -> Any:
    return partial(post, pool, (url or pool.url) + "/v1/chat/completions", key)


def sdk_loop(pool: Pool, key: str) -> int:
    import openai

    http = openai.DefaultHttpxClient(verify=pool.tls)
    client = openai.OpenAI(base_url=pool.url + "/v1", api_key=key, http_client=http)

    def send(body: dict[str, Any]) -> None:
        client.chat.completions.create(
            model="main", messages=body["messages"], max_tokens=4
        )

    return count_lost(send, rows(LOOP_ROWS, 1, 5), 8)


def java_loop(pool: Pool, key: str) -> int:
    libraries = pool.sahkar.parent.parent / "lib"
    command = [
        "java",
        "--enable-native-access=ALL-UNNAMED",
        "-cp",
        f"{libraries}/*",
        Path(__file__).with_name("PlainLoop.java"),
    ]
    command += [pool.url, AUTHORITY, str(LOOP_ROWS)]
    return int(subprocess.check_output(["env", f"SAHKAR_API_KEY={key}", *command]))


def restart_worker(pool: Pool, key: str, stop: str) -> int:
    """Returns how many of the short requests that are sent meanwhile fail."""
    worker = pool.workers[1]
    getattr(worker, stop)()
    worker.wait()
    with ThreadPoolExecutor() as executor:
        lost = executor.submit(count_lost, chat_call(pool, key), rows(8, 2, 5), 8)
        time.sleep(RESTART_SECONDS)
        pool.workers[1] = pool.spawn("w1", worker.args[3:])
        return lost.result()


def loops(options: Namespace, pool: Pool) -> bool:
    start(options, pool, workers=1, stages=1, followers=True)
    set_public_limits(pool)
    java, sdk, short = map(pool.create_key, ["java", "sdk", "short"])
    guest = chat_call(pool, sign_up(pool))
    with ThreadPoolExecutor(3) as executor:
        burst = executor.submit(count_lost, guest, rows(BURST_ROWS, 3, 5), BURST_ROWS)
        running = {
            "the Java library": executor.submit(java_loop, pool, java),
            "OpenAI's SDK": executor.submit(sdk_loop, pool, sdk),
            "a guest's burst": burst,
        }
        time.sleep(RESTART_SECONDS * 2)
        lost = {"a killed worker": restart_worker(pool, short, "kill")}
        lost["a stopped worker"] = restart_worker(pool, short, "terminate")
        lost |= {name: loop.result() for name, loop in running.items()}
    log(f"rows lost: {lost}")
    return not any(lost.values())


def write_job(name: str, bodies: list[dict[str, Any]]) -> None:
    with open(f"{name}.jsonl", "w") as file:
        for number, body in enumerate(bodies):
            print(json.dumps({"custom_id": f"row-{number}", "body": body}), file=file)


def start_job(pool: Pool, key: str, name: str) -> subprocess.Popen[bytes]:
    return pool.spawn(
        name,
        [pool.sahkar, "batch", f"{name}.jsonl", "-c", pool.url],
        SAHKAR_API_KEY=key,
    )


def results(name: str) -> list[str]:
    return Path(f"{name}.results.jsonl").read_text().splitlines()


def await_results(name: str, count: int) -> None:
    wait_for(f"{count} results", lambda: len(results(name)) >= count)


def peak_megabytes(process: subprocess.Popen[bytes]) -> int:
    status = Path(f"/proc/{process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) // 1024


def faults(options: Namespace, pool: Pool) -> bool:
    start(options, pool, workers=4, stages=2, followers=True)
    set_public_limits(pool)
    key = sign_up(pool)
    leader = next(process for process in pool.processes if "init" in process.args)
    write_job("job", rows(FAULT_ROWS, 4, 5))
    job = start_job(pool, key, "job")
    for part, (name, victim) in enumerate(
        [("a worker", pool.workers[1]), ("the leader", leader), ("the job", job)], 1
    ):
        await_results("job", part * FAULT_ROWS // 5)
        peak = peak_megabytes(job)
        victim.kill()
        victim.wait()
        log(f"killed {name} after {len(results('job'))} rows")
    status = start_job(pool, key, "job").wait()
    log(Path("job.log").read_text())
    ids = [json.loads(line)["custom_id"] for line in results("job")]
    log(f"{len(ids)} results of {len(set(ids))} rows")

    write_job("large", rows(LARGE_ROWS, 5, 5))
    job = start_job(pool, key, "large")
    await_results("large", 3 * FAULT_ROWS // 5)
    log(
        f"peak memory: {peak} MB with {FAULT_ROWS} rows, {peak_megabytes(job)} MB with {LARGE_ROWS}"
    )
    return status == 0 and len(ids) == len(set(ids)) == FAULT_ROWS


def rate(send: Any, seed: int, concurrency: int, count: int = SPEED_ROWS) -> float:
    """Returns rows per second. A sequential loop gets fewer rows."""
    bodies = rows(count if concurrency > 1 else count // 8, seed)
    began = time.monotonic()
    if count_lost(send, bodies, concurrency):
        raise SetupError("A loop lost rows.")
    return len(bodies) / (time.monotonic() - began)


def server_rate(options: Namespace, pool: Pool, slots: int) -> float:
    command = [options.llama_server, "--model", options.model, "--threads", 2]
    command += [
        "--port",
        SERVER_URL.rpartition(":")[2],
        "--parallel",
        slots,
        "--ctx-size",
        512 * slots,
    ]
    server = pool.spawn("llama-server", command)
    wait_for("llama-server", lambda: urllib.request.urlopen(SERVER_URL + "/health"))
    try:
        return rate(chat_call(pool, "", SERVER_URL), 0, slots)
    finally:
        server.kill()
        server.wait()


def speed(options: Namespace, pool: Pool) -> bool:
    start(options, pool, workers=4, stages=2)
    key = pool.create_key("student")
    rate(chat_call(pool, key), -2, 8, 32)  # warms up
    fixed = {}
    for concurrency in CONCURRENCIES:
        fixed[concurrency] = rate(chat_call(pool, key), concurrency, concurrency)
        log(f"{concurrency} at once: {fixed[concurrency]:.2f} rows/s")
    write_job("job", rows(SPEED_ROWS, 0))
    began = time.monotonic()
    if start_job(pool, key, "job").wait():
        raise SetupError(Path("job.log").read_text())
    batch = SPEED_ROWS / (time.monotonic() - began)
    usage = [json.loads(line)["response"]["body"]["usage"] for line in results("job")]
    cached = sum(row["prompt_tokens_details"]["cached_tokens"] for row in usage)
    log(
        f"cached: {cached / sum(row['prompt_tokens'] for row in usage):.0%} of prompt tokens"
    )
    best = max(fixed.values())
    log(
        f"batch: {batch:.2f} rows/s, {batch / best:.2f} of the best, {batch / fixed[1]:.1f} times one at once"
    )
    pool.close()
    for slots in SERVER_SLOTS if options.llama_server else []:
        other = server_rate(options, pool, slots)
        log(
            f"llama-server, {slots} slots: {other:.2f} rows/s; batch has {batch / other:.2f}"
        )
    return batch / best >= MIN_RATIO


def chat_medians(pool: Pool, key: str, seed: int) -> tuple[float, float]:
    """Returns tokens per second, and the seconds to the first token."""
    turns = []
    for body in rows(CHAT_ROUNDS, seed):
        time.sleep(4)
        turns.append(Turn(pool, key, "main", body["messages"][1:], CHAT_TOKENS))
        turns[-1].join()
        if turns[-1].error:
            raise SetupError(turns[-1].error)
    return (
        statistics.median(
            (CHAT_TOKENS - 1) / (t.ended - t.first_token_time()) for t in turns
        ),
        statistics.median(t.first_token_time() - t.started for t in turns),
    )


def chat(options: Namespace, pool: Pool) -> bool:
    start(options, pool, workers=2, stages=2)
    member, student = pool.create_key("member"), pool.create_key("student")
    rate(chat_call(pool, member), -2, 4, 12)  # warms up
    alone, alone_first = chat_medians(pool, member, 6)
    write_job("job", rows(FAULT_ROWS, 7))
    began = time.monotonic()
    start_job(pool, student, "job")
    await_results("job", 64)
    beside, beside_first = chat_medians(pool, member, 8)
    batches = [
        [float(x) for x in line.split()]
        for line in Path("w1.batches").read_text().split("\n")[:-1]
    ]
    longest = max(seconds for end, _, seconds in batches if end > began)
    log(
        f"tokens/s: {alone:.2f} alone, {beside:.2f} beside the job, {beside / alone:.2f} times"
    )
    log(f"first token: {alone_first:.2f} s alone, {beside_first:.2f} s beside the job")
    log(
        f"the job's longest batch: {longest:.2f} s; its rows meanwhile: {len(results('job'))}"
    )
    return beside / alone >= MIN_RATIO and beside_first - alone_first <= longest


def main() -> int:
    scenarios = {run.__name__: run for run in (loops, faults, speed, chat)}
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add("scenario", choices=scenarios)
    add("model", type=existing_file, help="a GGUF file")
    add("--memory", type=int, default=700, help="each worker's, in MB (700)")
    add("--llama-server", type=existing_file, help="add this server to 'speed'")
    options = parse_common_options(parser, minutes=20)

    def measure(options: Namespace, pool: Pool) -> int:
        return 0 if scenarios[options.scenario](options, pool) else 1

    return run_in_homes(options, 4, measure, ROUND_TRIP_MILLIS)


if __name__ == "__main__":
    sys.exit(main())

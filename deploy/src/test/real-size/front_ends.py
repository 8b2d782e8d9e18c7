#!/usr/bin/env python3
"""A guest chats in a real Open WebUI and SillyTavern, with their defaults, through a follower.

Only another guest lends, unless --lender is member. Exits with 1 if a chat fails, and with 2 if the
run could not be completed. Needs Linux, cc, curl, iproute2, util-linux, Chromium, gguf, numpy and
playwright.
"""

import argparse
import os
import shutil
import sys
import time
import urllib.request
from argparse import Namespace
from collections.abc import Iterator

import homes
from agent_day import existing_file, log, parse_common_options, run_in_homes
from coordinator_loss import add_coordinators
from overnight_job import AUTHORITY, FOLLOWER_PORTS, ROUND_TRIP_MILLIS, post, sign_up
from playwright.sync_api import Error, Page, sync_playwright
from pool import Pool, wait_for

MEMORY_MB = 3000
WAIT_MILLIS = 300_000
QUESTIONS = ["What is the capital of France?", "And of Italy?"]
OPEN_WEBUI_PORT, SILLYTAVERN_PORT = 7601, 7602


def start(options: Namespace, pool: Pool) -> str:
    """Returns a guest's API key."""
    log("Starting the pool.")
    pool.network.mbit.value = homes.SERVER_MBIT
    pool.start()
    add_coordinators(pool, FOLLOWER_PORTS)
    pool.url = f"https://{homes.address(0)}:{FOLLOWER_PORTS[0]}"
    pool.command("policy", "set", "signup.open=on")
    if options.lender == "guest":
        donor = post(pool, pool.url + "/v1/signup", "", {"name": "donor"})["key"]
        machine = post(pool, pool.url + "/v1/account/machines", donor, {})
        pool.token = machine["token"]
    pool.add_worker(MEMORY_MB, row_millis=0, relayed=False)
    pool.settle(1)
    pool.command("publish", options.model, "--name", "main")
    pool.settle()
    pool.network.mbit.value = options.mbit
    return sign_up(pool)


def await_server(port: int) -> str:
    url = f"http://127.0.0.1:{port}"
    wait_for(url, lambda: urllib.request.urlopen(url))
    return url


def open_webui(options: Namespace, pool: Pool, key: str, page: Page) -> Iterator[str]:
    pool.spawn(
        "open-webui",
        [options.open_webui, "serve", "--host", "127.0.0.1", "--port", OPEN_WEBUI_PORT],
        OPENAI_API_BASE_URL=pool.url + "/v1",
        OPENAI_API_KEY=key,
        SSL_CERT_FILE=os.path.abspath(AUTHORITY),
        DATA_DIR=os.path.abspath("."),
        OFFLINE_MODE="true",  # the namespace has no route to its model hub
    )
    url = await_server(OPEN_WEBUI_PORT)
    user = {"name": "User", "email": "user@example.org", "password": key}
    token = post(pool, url + "/api/v1/auths/signup", "", user)["token"]
    page.add_init_script(f"localStorage.token = '{token}'")
    page.goto(url)
    page.get_by_text("Okay, Let's Go!").click()
    for turn, question in enumerate(QUESTIONS):
        page.locator("#chat-input").fill(question)
        page.locator("#send-message-button").click()
        page.locator(".copy-response-button").nth(turn).wait_for(state="attached")
        yield page.locator("#response-content-container").last.inner_text()


def sillytavern(options: Namespace, pool: Pool, key: str, page: Page) -> Iterator[str]:
    pool.spawn(
        "sillytavern",
        [options.sillytavern, "--port", SILLYTAVERN_PORT, "--no-browserLaunchEnabled"],
        NODE_EXTRA_CA_CERTS=os.path.abspath(AUTHORITY),
    )
    page.goto(await_server(SILLYTAVERN_PORT))
    page.locator(".popup[open] .popup-button-ok").click()
    page.locator("#API-status-top").click()
    page.locator("#main_api").select_option("openai")
    page.locator("#chat_completion_source").select_option("custom")
    page.locator("#custom_api_url_text").fill(pool.url + "/v1")
    page.locator("#api_key_custom").fill(key)
    page.locator("#api_button_openai").click()
    page.locator("#model_custom_select").select_option("main")
    page.locator("#rightNavDrawerIcon").click()
    page.locator(".character_select", has_text="Seraphina").click()
    page.locator(".mes[ch_name=Seraphina]").wait_for()
    for turn, question in enumerate(QUESTIONS, 1):
        page.locator("#send_textarea").fill(question)
        page.locator("#send_but").click()
        reply = page.locator(f".mes[mesid='{2 * turn}'] .mes_text")
        reply.wait_for()
        page.locator("#send_but").wait_for()
        yield reply.inner_text()


def measure(options: Namespace, pool: Pool) -> int:
    key, failures = start(options, pool), 0
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        for chat in (open_webui, sillytavern):
            page = browser.new_page()
            page.set_default_timeout(WAIT_MILLIS)
            started = time.monotonic()
            try:
                for reply in chat(options, pool, key, page):
                    seconds = time.monotonic() - started
                    log(f"{chat.__name__} after {seconds:.0f} s: {reply[:200]!r}")
                    failures += not reply.strip() or "served_by" in reply
            except Error as error:
                log(f"{chat.__name__}: {error}")
                failures += 1
            if options.logs:
                page.screenshot(path=options.logs / f"{chat.__name__}.png")
            page.close()
    return 1 if failures else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sahkar", type=existing_file, help="bin/sahkar of a built distribution")
    add("model", type=existing_file, help="a GGUF file of a chat model")
    add("open_webui", type=existing_file, help="the program open-webui, from PyPI")
    add("sillytavern", type=existing_file, help="the program sillytavern, from npm")
    add("--lender", choices=["guest", "member"], default="guest")
    options = parse_common_options(parser, minutes=20)
    return run_in_homes(options, 1, measure, ROUND_TRIP_MILLIS)


if __name__ == "__main__":
    sys.exit(main())

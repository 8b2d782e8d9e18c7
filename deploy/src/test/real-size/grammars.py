#!/usr/bin/env python3
"""Measures which Pydantic schemas work on each server, and how costly grammars slow a chat beside them.

A schema works if its request succeeds in time, and a complete answer is valid. Needs pydantic.
"""

import argparse
import datetime
import enum
import http.client
import json
import threading
import time
import urllib.request
import uuid
from typing import Annotated, Any, Literal

from pydantic import BaseModel, Field, TypeAdapter, ValidationError, create_model

Json = dict[str, Any]
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
TIMEOUT_SECONDS = 20
MAX_TOKENS = 80
CHAT_TOKENS = 400
# A rate limit keeps a caller from starting requests more often.
REQUEST_INTERVAL_SECONDS = 1
EXPRESSION = "Write ((((((1+2)*3)-4)/5)+6)*7)-8 as a JSON expression tree."


class Color(enum.Enum):
    RED = "red"
    GREEN = "green"


class Cat(BaseModel):
    kind: Literal["cat"]
    lives: int


class Dog(BaseModel):
    kind: Literal["dog"]
    barks: bool


class Node(BaseModel):
    value: int
    next: Node | None = None


class Tree(BaseModel):
    children: list[Tree]


class Number(BaseModel):
    value: float


class Add(BaseModel):
    left: Expression
    op: Literal["+"]
    right: Expression


class Subtract(Add):
    op: Literal["-"]


class Multiply(Add):
    op: Literal["*"]


class Divide(Add):
    op: Literal["/"]


Expression = Add | Subtract | Multiply | Divide | Number

# The expression comes last, since it may leave a server busy.
TYPES: dict[str, Any] = {
    "string": str,
    "integer": int,
    "float": float,
    "boolean": bool,
    "optional": int | None,
    "literal": Literal["a", "b", 3],
    "enum": Color,
    "list": list[int],
    "bounded list": Annotated[list[str], Field(min_length=1, max_length=3)],
    "tuple": tuple[int, str],
    "set": set[int],
    "dict": dict[str, int],
    "any": Any,
    "length": Annotated[str, Field(min_length=2, max_length=8)],
    "pattern": Annotated[str, Field(pattern=r"^[A-Z]{2}[0-9]{3}$")],
    "integer range": Annotated[int, Field(ge=18, le=65)],
    "float range": Annotated[float, Field(ge=0, le=1)],
    "date": datetime.date,
    "datetime": datetime.datetime,
    "uuid": uuid.UUID,
    "nested": list[Cat],
    "union": int | str | Cat,
    "discriminated union": Annotated[Cat | Dog, Field(discriminator="kind")],
    "linked list": Node,
    "tree": Tree,
    "expression": Expression,
}


def chat(url: str, model: str, prompt: str, **fields: Any) -> Json:
    body = {"model": model, "messages": [{"role": "user", "content": prompt}]}
    request = urllib.request.Request(
        url + "/v1/chat/completions",
        json.dumps(body | {"temperature": 0} | fields).encode(),
        {"Content-Type": "application/json"},
    )
    with HTTP.open(request, timeout=TIMEOUT_SECONDS) as response:
        result: Json = json.load(response)
    return result


def response_format(schema: Json) -> Json:
    return {"type": "json_schema", "json_schema": {"name": "answer", "schema": schema}}


def failure(url: str, model: str, name: str) -> str:
    """Returns why a schema does not work; empty if it does."""
    answer = create_model("Answer", answer=(TYPES[name], ...))
    prompt = EXPRESSION if name == "expression" else "Give an example as JSON."
    wanted = response_format(answer.model_json_schema())
    try:
        reply = chat(url, model, prompt, response_format=wanted, max_tokens=MAX_TOKENS)
        if reply["choices"][0]["finish_reason"] == "stop":
            answer.model_validate_json(reply["choices"][0]["message"]["content"])
    except ValidationError:
        return "invalid"
    except (OSError, http.client.HTTPException) as error:
        return str(error)
    return ""


def chat_speed(url: str, model: str, neighbor: Json | None) -> tuple[float, int]:
    """Returns a chat's tokens per second beside repeated requests, and how many of those failed."""
    done, failures = threading.Event(), []
    lengths = {"max_tokens": CHAT_TOKENS, "without_drafts": True}

    def repeat(fields: Json) -> None:
        while not done.is_set():
            started = time.monotonic()
            try:
                chat(url, model, EXPRESSION, **lengths, **fields)
            except OSError as error:
                failures.append(error)
            done.wait(started + REQUEST_INTERVAL_SECONDS - time.monotonic())

    thread = threading.Thread(target=lambda: neighbor is None or repeat(neighbor))
    thread.start()
    start = time.monotonic()
    try:
        chat(url, model, "Tell a story.", ignore_eos=True, **lengths)
        return CHAT_TOKENS / (time.monotonic() - start), len(failures)
    finally:
        done.set()
        thread.join()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("model", help="the model's name on all servers")
    parser.add_argument("pool", help="a pool's URL, such as http://127.0.0.1:7311")
    parser.add_argument("others", nargs="*", help="the URLs of other servers")
    options = parser.parse_args()
    tree = TypeAdapter(Expression).json_schema()
    neighbors: dict[str, Json | None] = {
        "nothing": None,
        "a plain chat": {"ignore_eos": True},
        "the expression tree": {"response_format": response_format(tree)},
        "an ambiguous grammar": {"grammar": "root ::= root root | [^!]"},
        "a grammar that allows few tokens": {"grammar": "root ::= ([qxz]{200}){8}"},
        "nested repetitions": {"grammar": "root ::= (([a-z ]{0,30}){0,30} [.,]?)+"},
    }
    chat_speed(options.pool, options.model, None)
    alone = 0.0
    for name, neighbor in neighbors.items():
        speed, failed = chat_speed(options.pool, options.model, neighbor)
        alone = alone or speed
        print(
            f"beside {name}: {speed:.0f} tokens/s, {speed / alone:.2f} of its speed, "
            f"{1000 / speed - 1000 / alone:.1f} ms more per token; {failed} refused"
        )
    for url in [options.pool, *options.others]:
        reasons = {name: failure(url, options.model, name) for name in TYPES}
        failed_names = [f"{name} ({why})" for name, why in reasons.items() if why]
        print(
            f"{url}: {len(TYPES) - len(failed_names)} of {len(TYPES)} schemas work; "
            f"not: {', '.join(failed_names)}"
        )


if __name__ == "__main__":
    main()

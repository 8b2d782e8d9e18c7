"""Writes expected.json: what Jinja2 makes of the templates in cases.txt, set up as for chat templates.

    python3 render.py        needs Python 3.9 or later and Jinja2 3.1

Cases stand between lines of four dashes. A template that fails has null for its text: that it fails counts, not how.
"""

import datetime
import json
import pathlib

from jinja2 import nodes
from jinja2.ext import Extension
from jinja2.sandbox import ImmutableSandboxedEnvironment

HERE = pathlib.Path(__file__).resolve().parent
NOW = datetime.datetime(2026, 7, 4, 9, 5, 7)
VARIABLES = {
    "m": {"a": 1, "b": "it's", "items_": []},
    "ms": [
        {"role": "user", "content": " Hi "},
        {"role": "assistant", "content": "Yo"},
        {"role": "user", "content": "More"},
    ],
}


class Generation(Extension):
    """Marks what a model wrote; the text within stays as it is."""

    tags = {"generation"}

    def parse(self, parser):
        line = next(parser.stream).lineno
        body = parser.parse_statements(("name:endgeneration",), drop_needle=True)
        return nodes.CallBlock(self.call_method("_same"), [], [], body).set_lineno(line)

    def _same(self, caller):
        return caller()


def refuse(message):
    raise ValueError(message)


def to_json(value, ensure_ascii=False, indent=None, separators=None, sort_keys=False):
    return json.dumps(value, ensure_ascii=ensure_ascii, indent=indent, separators=separators, sort_keys=sort_keys)


def chat_environment():
    environment = ImmutableSandboxedEnvironment(
        trim_blocks=True, lstrip_blocks=True, extensions=[Generation, "jinja2.ext.loopcontrols"]
    )
    environment.filters["tojson"] = to_json
    environment.globals["raise_exception"] = refuse
    environment.globals["strftime_now"] = NOW.strftime
    return environment


def text(template):
    try:
        return chat_environment().from_string(template).render(**VARIABLES)
    except Exception:  # whatever Jinja2 or Python says
        return None


def main():
    cases = (HERE / "cases.txt").read_text(encoding="utf-8").removesuffix("\n").split("\n----\n")
    expected = json.dumps([text(case) for case in cases], ensure_ascii=False, indent=1)
    (HERE / "expected.json").write_text(expected + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()

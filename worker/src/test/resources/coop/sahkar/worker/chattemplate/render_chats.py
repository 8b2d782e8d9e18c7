"""Renders sample chats with Jinja2 and each template in the arguments, and prints JSON for TemplateTest."""

import json
import sys
from pathlib import Path

import render
from jinja2 import TemplateError

TOOLS = [
    {
        "type": "function",
        "function": {
            "name": "water_plants",
            "description": "Waters a bed, unless it's <wet> & cold.",
            "parameters": {
                "type": "object",
                "properties": {
                    "bed": {
                        "type": "string",
                        "description": 'Its name, such as "तुलसी"',
                        "enum": ["herbs", "तुलसी"],
                    },
                    "litres": {"type": "number", "description": "The amount"},
                    "days": {
                        "type": "array",
                        "description": "When to repeat it",
                        "items": {"type": "integer"},
                    },
                },
                "required": ["bed"],
            },
        },
    }
]
ARGUMENTS = {"bed": "तुलसी", "litres": 1.5, "days": [1, 4]}
SYSTEM = {"role": "system", "content": " Be brief.\n"}
QUESTION = {"role": "user", "content": "\n Is 'a' < \"b\"? {{ x }} C:\\new 🌱\t"}
RESPONSE = {"role": "assistant", "content": " Yes.\n\n"}
REASONED = {**RESPONSE, "reasoning_content": "Compare the letters."}


def tool_round(arguments, count):
    ids = [f"call0000{n}" for n in range(count)]
    function = {"name": "water_plants", "arguments": arguments}
    calls = [{"id": one, "type": "function", "function": function} for one in ids]
    result = {"role": "tool", "name": "water_plants", "content": '{"done": true}'}
    return [
        {"role": "assistant", "content": "", "tool_calls": calls},
        *({**result, "tool_call_id": one} for one in ids),
    ]


def chat(*messages, **variables):
    return {
        "messages": messages,
        "tools": None,
        "documents": None,
        "add_generation_prompt": True,
        "bos_token": "<s>",
        "eos_token": "</s>",
        **variables,
    }


CHATS = {
    "one question": chat(QUESTION),
    "several turns": chat(SYSTEM, QUESTION, RESPONSE, QUESTION),
    "finished": chat(QUESTION, RESPONSE, add_generation_prompt=False),
    "two questions in a row": chat(QUESTION, QUESTION),
    "reasoning": chat(QUESTION, REASONED, QUESTION, enable_thinking=True),
    "no reasoning": chat(QUESTION, enable_thinking=False),
    "tools": chat(SYSTEM, QUESTION, tools=TOOLS),
    "one call": chat(QUESTION, *tool_round(ARGUMENTS, 1), tools=TOOLS),
    "two calls": chat(
        QUESTION, *tool_round(ARGUMENTS, 2), RESPONSE, QUESTION, tools=TOOLS
    ),
    "arguments as text": chat(
        QUESTION, *tool_round(json.dumps(ARGUMENTS), 1), tools=TOOLS
    ),
}


class Refusal(Exception):
    """The template called raise_exception."""


def refuse(message):
    raise Refusal(message)


def rendering(template, variables):
    try:
        # With lists instead of tuples, as the test reads them.
        return {"text": template.render(**json.loads(json.dumps(variables)))}
    except Refusal as refusal:
        return {"refusal": str(refusal)}
    except TemplateError, TypeError, ValueError:
        return {}


def main():
    environment = render.chat_environment()
    environment.globals["raise_exception"] = refuse
    renderings = {}
    for file in map(Path, sys.argv[1:]):
        template = environment.from_string(file.read_bytes().decode())
        renderings[file.name] = {
            name: rendering(template, variables) for name, variables in CHATS.items()
        }
    json.dump({"chats": CHATS, "renderings": renderings}, sys.stdout)


if __name__ == "__main__":
    main()

"""Writes a Llama GGUF with random F16 weights, whose dimensions are independent of each other.

A model can thus have rows as wide as a large model's, and cost almost no CPU time.
Each of WORDS is one token, including the space before it, and the model generates only these.
"""

import itertools

import gguf
import numpy as np

HEAD_SIZE = 16
LETTERS = "abcdefgh"
WORDS = ["".join(word) for word in itertools.product(LETTERS, repeat=3)]
TEMPLATE = (
    "{% for m in messages %}{{ m['role'] + ':' + m['content'] + '\\n' }}{% endfor %}"
    "{% if add_generation_prompt %}assistant:{% endif %}"
)


def vocabulary():
    """Returns (text, type) pairs; the words come last."""
    kind = gguf.TokenType
    tokens = [("<unk>", kind.UNKNOWN), ("<s>", kind.CONTROL), ("</s>", kind.CONTROL)]
    tokens += [(f"<0x{byte:02X}>", kind.BYTE) for byte in range(256)]
    tokens += [
        ("▁" + stem, kind.NORMAL)
        for stem in sorted({word[:n] for word in WORDS for n in range(3)})
    ]
    return tokens + [("▁" + word, kind.NORMAL) for word in WORDS]


def write(path, layers, width, ffn, context):
    tokens = vocabulary()
    out = gguf.GGUFWriter(path, "llama")
    out.add_block_count(layers)
    out.add_context_length(context)
    out.add_embedding_length(width)
    out.add_feed_forward_length(ffn)
    out.add_head_count(1)
    out.add_head_count_kv(1)
    out.add_key_length(HEAD_SIZE)
    out.add_value_length(HEAD_SIZE)
    out.add_rope_dimension_count(HEAD_SIZE)
    out.add_layer_norm_rms_eps(1e-5)
    out.add_file_type(gguf.LlamaFileType.MOSTLY_F16)
    out.add_tokenizer_model("llama")
    out.add_token_list([text for text, _ in tokens])
    out.add_token_types([int(kind) for _, kind in tokens])
    out.add_token_scores([0.0] * len(tokens))
    out.add_bos_token_id(1)
    out.add_eos_token_id(2)
    out.add_chat_template(TEMPLATE)

    rng = np.random.default_rng(1)

    def matrix(rows, columns, scale=1.0):
        # Repeating a block of prime length is much faster than drawing every weight.
        block = rng.standard_normal(100_003) * scale / columns**0.5
        return np.resize(block.astype(np.float16), (rows, columns))

    norm = np.ones(width, np.float32)
    output = matrix(len(tokens), width, 8)
    output[: -len(WORDS)] = matrix(len(tokens) - len(WORDS), width, 0.1)
    out.add_tensor("token_embd.weight", matrix(len(tokens), width, width**0.5))
    out.add_tensor("output_norm.weight", norm)
    out.add_tensor("output.weight", output)
    shapes = {
        "attn_q": (HEAD_SIZE, width),
        "attn_k": (HEAD_SIZE, width),
        "attn_v": (HEAD_SIZE, width),
        "attn_output": (width, HEAD_SIZE),
        "ffn_gate": (ffn, width),
        "ffn_up": (ffn, width),
        "ffn_down": (width, ffn),
    }
    for layer in range(layers):
        out.add_tensor(f"blk.{layer}.attn_norm.weight", norm)
        out.add_tensor(f"blk.{layer}.ffn_norm.weight", norm)
        for name, shape in shapes.items():
            out.add_tensor(f"blk.{layer}.{name}.weight", matrix(*shape))
    out.write_header_to_file()
    out.write_kv_data_to_file()
    out.write_tensors_to_file()
    out.close()

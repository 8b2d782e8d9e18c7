#!/usr/bin/env python3
"""Writes two MiniLM encoders as GGUF files, and their expected outputs, into a folder.

    python3 make_encoders.py FOLDER

The outputs in reference.json come from the original weights and tokenizer, computed here in
float32 without llama.cpp. Needs huggingface_hub, tokenizers 0.22, gguf and numpy.
"""

import json
import math
import pathlib
import sys

import gguf
import numpy as np
from huggingface_hub import hf_hub_download
from make_gguf import tensors
from tokenizers import Tokenizer

EMBEDDER = "sentence-transformers/all-MiniLM-L6-v2"
RERANKER = "cross-encoder/ms-marco-MiniLM-L6-v2"

QUERY = "How long should an egg boil?"
TEXTS = [
    "The night train to Lisbon leaves at ten.",
    "Boil an egg for six minutes if you like the yolk soft.",
    "Hens lay fewer eggs in winter.",
    "Water boils at a lower temperature on a mountain.",
    "A hard-boiled egg takes about ten minutes.",
    "Crème brûlée needs 4 yolks, 500 ml of cream & SUGAR!",
    "egg",
    "合作 means cooperation.",
    "사과",
    "시계",
    "한국어 문장, がっこう and हिन्दी का कोई शब्द",
    "Pasta should boil until it is just tender. " * 40,
]

NAMES = {
    "embeddings.word_embeddings": "token_embd",
    "embeddings.position_embeddings": "position_embd",
    "embeddings.token_type_embeddings": "token_types",
    "embeddings.LayerNorm": "token_embd_norm",
    "attention.self.query": "attn_q",
    "attention.self.key": "attn_k",
    "attention.self.value": "attn_v",
    "attention.output.dense": "attn_output",
    "attention.output.LayerNorm": "attn_output_norm",
    "intermediate.dense": "ffn_up",
    "output.dense": "ffn_down",
    "output.LayerNorm": "layer_output_norm",
    "pooler.dense": "cls",
    "classifier": "cls.output",
}


def gguf_name(name):
    stem, _, kind = name.removeprefix("bert.").rpartition(".")
    if not stem.startswith("encoder.layer."):
        return f"{NAMES[stem]}.{kind}"
    layer, part = stem.removeprefix("encoder.layer.").split(".", 1)
    return f"blk.{layer}.{NAMES[part]}.{kind}"


class Bert:
    def __init__(self, model):
        self.name = model.split("/")[-1]
        config = pathlib.Path(hf_hub_download(model, "config.json"))
        self.config = json.loads(config.read_text("utf-8"))
        self.tokenizer = Tokenizer.from_file(hf_hub_download(model, "tokenizer.json"))
        self.tokenizer.no_padding()
        self.tokenizer.no_truncation()
        file = hf_hub_download(model, "model.safetensors")
        self.weights = {gguf_name(name): values for name, values in tensors(file)}
        self.reranks = "cls.output.weight" in self.weights

    def linear(self, name, x):
        return x @ self.weights[f"{name}.weight"].T + self.weights[f"{name}.bias"]

    def norm(self, name, x):
        variance = x.var(-1, keepdims=True) + self.config["layer_norm_eps"]
        x = (x - x.mean(-1, keepdims=True)) / np.sqrt(variance)
        return x * self.weights[f"{name}.weight"] + self.weights[f"{name}.bias"]

    def attention(self, layer, x):
        shape = (len(x), self.config["num_attention_heads"], -1)
        q, k, v = (
            self.linear(f"{layer}.attn_{part}", x).reshape(shape).swapaxes(0, 1)
            for part in "qkv"
        )
        scores = q @ k.swapaxes(1, 2) / math.sqrt(q.shape[-1])
        scores = np.exp(scores - scores.max(-1, keepdims=True))
        mixed = scores / scores.sum(-1, keepdims=True) @ v
        return self.linear(
            f"{layer}.attn_output", mixed.swapaxes(0, 1).reshape(x.shape)
        )

    def hidden_states(self, *texts):
        encoding = self.tokenizer.encode(*texts)
        x = (
            self.weights["token_embd.weight"][encoding.ids]
            + self.weights["token_types.weight"][encoding.type_ids]
            + self.weights["position_embd.weight"][: len(encoding.ids)]
        )
        x = self.norm("token_embd_norm", x)
        erf = np.vectorize(math.erf, otypes=[np.float32])
        for number in range(self.config["num_hidden_layers"]):
            layer = f"blk.{number}"
            x = self.norm(f"{layer}.attn_output_norm", x + self.attention(layer, x))
            up = self.linear(f"{layer}.ffn_up", x)
            gelu = up * (1 + erf(up / math.sqrt(2))) / 2
            down = self.linear(f"{layer}.ffn_down", gelu)
            x = self.norm(f"{layer}.layer_output_norm", x + down)
        return x

    def embed(self, text):
        mean = self.hidden_states(text).mean(0)
        return (mean / np.linalg.norm(mean)).tolist()

    def logit(self, query, document):
        pooled = np.tanh(self.linear("cls", self.hidden_states(query, document)[0]))
        return float(self.linear("cls.output", pooled)[0])

    def write_vocabulary(self, out):
        special = self.tokenizer.get_added_tokens_decoder()
        tokens, kinds = [], []
        for number in range(self.config["vocab_size"]):
            text = self.tokenizer.id_to_token(number)
            if number not in special:
                # llama.cpp marks the start of a word instead of its continuation.
                text = text[2:] if text.startswith("##") else "\u2581" + text
            tokens.append(text)
            kinds.append(
                gguf.TokenType.CONTROL if number in special else gguf.TokenType.NORMAL
            )
        out.add_tokenizer_model("bert")
        out.add_token_list(tokens)
        out.add_token_types(kinds)
        out.add_token_type_count(self.config["type_vocab_size"])

    def write(self, folder):
        out = gguf.GGUFWriter(folder / f"{self.name}-F16.gguf", "bert")
        out.add_name(self.name)
        out.add_license("apache-2.0")
        out.add_file_type(gguf.LlamaFileType.MOSTLY_F16)
        out.add_block_count(self.config["num_hidden_layers"])
        out.add_context_length(self.config["max_position_embeddings"])
        out.add_embedding_length(self.config["hidden_size"])
        out.add_feed_forward_length(self.config["intermediate_size"])
        out.add_head_count(self.config["num_attention_heads"])
        out.add_layer_norm_eps(self.config["layer_norm_eps"])
        out.add_causal_attention(False)
        if not self.reranks:
            out.add_pooling_type(gguf.PoolingType.MEAN)
        self.write_vocabulary(out)
        for name, values in self.weights.items():
            if name.startswith("cls.") and not self.reranks:
                continue
            half = values.ndim == 2 and name.startswith(("blk.", "token_embd."))
            out.add_tensor(name, values.astype(np.float16) if half else values)
        out.write_header_to_file()
        out.write_kv_data_to_file()
        out.write_tensors_to_file()
        out.close()


def main():
    folder = pathlib.Path(sys.argv[1])
    folder.mkdir(parents=True, exist_ok=True)
    embedder, reranker = Bert(EMBEDDER), Bert(RERANKER)
    embedder.write(folder)
    reranker.write(folder)
    reference = {
        "query": QUERY,
        "texts": TEXTS,
        "vectors": [embedder.embed(text) for text in TEXTS],
        "logits": [reranker.logit(QUERY, text) for text in TEXTS],
    }
    (folder / "reference.json").write_text(json.dumps(reference), "utf-8")


if __name__ == "__main__":
    main()

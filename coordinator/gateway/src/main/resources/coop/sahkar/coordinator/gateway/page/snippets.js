// Example requests for this pool, and settings for coding agents.

import { apiBaseUrl } from "./about.js";
import { sendJson } from "./api.js";
import { Copyable, download, section, ToggleGroup } from "./controls.js";
import { t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { useAction, useFetch } from "./requests.js";
import { MEMBERS } from "./served-by.js";

const LANGUAGES = { curl: "curl", python: "Python", java: "Java" };
const AGENTS = { codex: "Codex", claude: "Claude Code", opencode: "opencode" };
const CLIENTS = { ...LANGUAGES, ...AGENTS };
const KEY_VARIABLE = "SAHKAR_API_KEY";
const AGENT_KEY_VARIABLE = "SAHKAR_AGENT_KEY";
const MESSAGES = [{ role: "user", content: "Hello" }];

/** A request may wait four hours for its model, and a long prompt then takes its time. */
const TIMEOUT_MILLIS = 6 * 60 * 60 * 1000;

const MAX_OUTPUT_TOKENS = 8192;

/**
 * With less, an agent's own prompt and reserves leave so little that it fails or keeps compacting.
 * @type {Record<string, number>}
 */
const MIN_AGENT_CONTEXT = { codex: 32_000, claude: 48_000, opencode: 32_000 };

const KEYTOOL =
  "keytool -importcert -cacerts -storepass changeit -noprompt -alias sahkar -file ca.pem";

/** @typedef {{ baseUrl: string, root: string, model: string, context: number, vision: boolean, version: string, agentKey: string }} Target */

/** Leaves three quarters of a short context to the prompt. @param {number} context */
function outputTokens(context) {
  return Math.min(MAX_OUTPUT_TOKENS, Math.floor(context / 4));
}

/** @param {string} text */
function shellQuote(text) {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/** Maven and Gradle refuse a remote repository without TLS by default. @param {string} root */
function plainHttpSettings(root) {
  const { protocol, hostname } = new URL(root);
  if (protocol !== "http:" || hostname === "127.0.0.1") return "";
  return `

This pool has no TLS, so use its repository only on a network that you trust.
Allow it in ~/.m2/settings.xml:
<settings>
    <mirrors>
        <mirror><id>sahkar</id><mirrorOf>sahkar</mirrorOf><url>${root}/maven</url></mirror>
    </mirrors>
</settings>
Or in build.gradle:
repositories { maven { url = "${root}/maven"; allowInsecureProtocol = true } }`;
}

/**
 * Publishers choose model names, so each snippet quotes them for its language.
 * @type {Record<keyof typeof CLIENTS, (target: Target) => string>}
 */
const SNIPPETS = {
  curl: ({ baseUrl, model }) => `curl ${shellQuote(`${baseUrl}/chat/completions`)} \\
  -H "Authorization: Bearer $${KEY_VARIABLE}" \\
  -H "Content-Type: application/json" \\
  -d ${shellQuote(JSON.stringify({ model, messages: MESSAGES }))}`,

  python: ({ baseUrl, model }) => `# pip install openai
import os
from openai import OpenAI

client = OpenAI(base_url=${JSON.stringify(baseUrl)}, api_key=os.environ["${KEY_VARIABLE}"])
completion = client.chat.completions.create(
    model=${JSON.stringify(model)},
    messages=${JSON.stringify(MESSAGES)},
)
print(completion.choices[0].message.content)`,

  java: ({ root, model, version }) => `import coop.sahkar.client.*;

public class Chat {
    public static void main(String[] args) {
        try (var client = InferenceClient.connect(${JSON.stringify(root)})) {
            var request = InferenceRequest.ask(${JSON.stringify(model)}, "Hello");
            System.out.println(client.complete(request).answer());
        }
    }
}

/* In pom.xml:
<repositories>
    <repository><id>sahkar</id><url>${root}/maven</url></repository>
</repositories>
<dependencies>
    <dependency>
        <groupId>coop.sahkar</groupId>
        <artifactId>sahkar-client</artifactId>
        <version>${version}</version>
    </dependency>
</dependencies>${plainHttpSettings(root)}
*/`,

  codex: ({ baseUrl, model, context, agentKey }) => `# ~/.codex/config.toml
model = ${JSON.stringify(model)}
model_provider = "sahkar"
model_context_window = ${context}

[model_providers.sahkar]
name = "Sahkar"
base_url = ${JSON.stringify(baseUrl)}
wire_api = "responses"
env_key = "${agentKey}"
stream_idle_timeout_ms = ${TIMEOUT_MILLIS}`,

  claude: ({ root, model, context, agentKey }) => `export ANTHROPIC_BASE_URL=${shellQuote(root)}
export ANTHROPIC_AUTH_TOKEN="$${agentKey}"
export ANTHROPIC_MODEL=${shellQuote(model)}
export ANTHROPIC_DEFAULT_HAIKU_MODEL="$ANTHROPIC_MODEL"
export ANTHROPIC_DEFAULT_SONNET_MODEL="$ANTHROPIC_MODEL"
export ANTHROPIC_DEFAULT_OPUS_MODEL="$ANTHROPIC_MODEL"
export CLAUDE_CODE_MAX_CONTEXT_TOKENS=${context}
export CLAUDE_CODE_MAX_OUTPUT_TOKENS=${outputTokens(context)}
export API_TIMEOUT_MS=${TIMEOUT_MILLIS}
export CLAUDE_ASYNC_AGENT_STALL_TIMEOUT_MS=${TIMEOUT_MILLIS}
export CLAUDE_STREAM_IDLE_TIMEOUT_MS=${TIMEOUT_MILLIS}
claude`,

  opencode: ({ baseUrl, model, context, vision, agentKey }) => {
    const images = vision ? { modalities: { input: ["text", "image"], output: ["text"] } } : {};
    const sahkar = {
      npm: "@ai-sdk/openai-compatible",
      options: { baseURL: baseUrl, apiKey: `{env:${agentKey}}`, timeout: false },
      models: { [model]: { limit: { context, output: outputTokens(context) }, ...images } },
    };
    const settings = { model: `sahkar/${model}`, provider: { sahkar } };
    return `// ~/.config/opencode/opencode.jsonc\n${JSON.stringify(settings, null, 2)}`;
  },
};

/**
 * An agent may apply edits from plain text, which a guest's machine could alter.
 * @param {{ onCreated: () => void }} props
 */
function AgentKey({ onCreated }) {
  const action = useAction();
  const [key, setKey] = useState("");
  const create = () =>
    action.run(async () => {
      setKey(
        (await sendJson("POST", "v1/account/keys", { label: "agents", served_by: [MEMBERS] })).key,
      );
      onCreated();
    });
  return [
    h("p", { class: "caution" }, t("agentKeyIntro", { variable: AGENT_KEY_VARIABLE })),
    key
      ? h(Copyable, {
          id: "agent-key",
          label: t("keyShownOnce"),
          text: `export ${AGENT_KEY_VARIABLE}=${key}`,
        })
      : h(
          "p",
          {},
          h(
            "button",
            { type: "button", class: "primary", disabled: action.busy, onClick: create },
            t("agentKeyCreate"),
          ),
        ),
    action.error,
  ];
}

/** @param {{ about: import("./about.js").About, guestsServe: boolean, onKeyCreated: () => void }} props */
export function Snippets({ about, guestsServe, onKeyCreated }) {
  const [client, setClient] = useState(/** @type {keyof typeof CLIENTS} */ ("curl"));
  const [chosen, setChosen] = useState("");
  const list = useFetch("v1/models").value;
  const certificate = useFetch(location.protocol === "https:" ? "health/certificate" : "").value;
  const installer = useFetch(client === "java" ? "v1/installer" : "").value;
  /** @type {{ id: string, ready: boolean, encoder?: boolean, vision?: boolean, context_length: number }[]} */
  const models = (list?.data ?? []).filter((/** @type {any} */ entry) => !entry.encoder);
  const model =
    models.find((entry) => entry.id === chosen) ?? models.find((entry) => entry.ready) ?? models[0];
  const baseUrl = apiBaseUrl(about);
  const saveCa = () => download("ca.pem", new Blob([about.ca_certificate ?? ""]));
  return section(
    "api",
    t("useApi"),
    h("p", {}, t("useApiIntro", { variable: KEY_VARIABLE })),
    h(Copyable, { label: t("baseUrl"), text: baseUrl }),
    h(ToggleGroup, {
      label: t("example"),
      options: CLIENTS,
      selected: client,
      onSelect: setClient,
    }),
    models.length > 1 &&
      h(
        "label",
        { class: "model-picker" },
        t("model"),
        " ",
        h(
          "select",
          {
            value: model?.id,
            onChange: (/** @type {any} */ event) => setChosen(event.target.value),
          },
          models.map(({ id }) => h("option", { key: id, value: id }, id)),
        ),
      ),
    model &&
      model.context_length < (MIN_AGENT_CONTEXT[client] ?? 0) &&
      h(
        "p",
        { class: "caution" },
        t("agentContextShort", {
          agent: CLIENTS[client],
          needed: MIN_AGENT_CONTEXT[client] ?? 0,
          context: model.context_length,
        }),
      ),
    guestsServe && client in AGENTS && h(AgentKey, { onCreated: onKeyCreated }),
    list &&
      h(Copyable, {
        id: "snippet",
        label: CLIENTS[client],
        text: SNIPPETS[client]({
          baseUrl,
          root: baseUrl.replace(/\/v1$/, ""),
          model: model?.id ?? "MODEL",
          context: model?.context_length ?? 0,
          vision: model?.vision ?? false,
          version: installer?.maven_version ?? "VERSION",
          agentKey: guestsServe ? AGENT_KEY_VARIABLE : KEY_VARIABLE,
        }),
      }),
    client in AGENTS && h("p", { class: "muted" }, t("agentIntro")),
    certificate?.trusted === false && [
      h("p", { class: "muted" }, t("privateCertificate")),
      h("button", { type: "button", onClick: saveCa }, t("downloadCa")),
      client === "java" && h(Copyable, { label: t("keytool"), text: KEYTOOL }),
    ],
  );
}

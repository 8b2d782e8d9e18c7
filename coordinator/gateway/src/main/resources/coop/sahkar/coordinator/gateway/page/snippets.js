// Example requests for this pool in curl, Python and Java.

import { apiBaseUrl } from "./about.js";
import { Copyable, section, ToggleGroup } from "./controls.js";
import { t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { useFetch } from "./requests.js";

const LANGUAGES = { curl: "curl", python: "Python", java: "Java" };
const KEY_VARIABLE = "SAHKAR_API_KEY";
const MESSAGES = [{ role: "user", content: "Hello" }];

/** @param {string} text */
function shellQuote(text) {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * Publishers choose model names, so each snippet quotes them for its language.
 * @type {Record<string, (baseUrl: string, model: string) => string>}
 */
const SNIPPETS = {
  curl: (baseUrl, model) => `curl ${shellQuote(`${baseUrl}/chat/completions`)} \\
  -H "Authorization: Bearer $${KEY_VARIABLE}" \\
  -H "Content-Type: application/json" \\
  -d ${shellQuote(JSON.stringify({ model, messages: MESSAGES }))}`,

  python: (baseUrl, model) => `# pip install openai
import os
from openai import OpenAI

client = OpenAI(base_url=${JSON.stringify(baseUrl)}, api_key=os.environ["${KEY_VARIABLE}"])
completion = client.chat.completions.create(
    model=${JSON.stringify(model)},
    messages=${JSON.stringify(MESSAGES)},
)
print(completion.choices[0].message.content)`,

  java: (baseUrl, model) => `// java Chat.java
import java.net.URI;
import java.net.http.*;

public class Chat {
    public static void main(String[] args) throws Exception {
        String body = """
            ${JSON.stringify({ model, messages: MESSAGES }).replaceAll("\\", "\\\\")}
            """;
        var request = HttpRequest.newBuilder(URI.create(${JSON.stringify(`${baseUrl}/chat/completions`)}))
            .header("Authorization", "Bearer " + System.getenv("${KEY_VARIABLE}"))
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString(body))
            .build();
        var response = HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString());
        System.out.println(response.body());
    }
}`,
};

/** @param {{ about: import("./about.js").About }} props */
export function Snippets({ about }) {
  const [language, setLanguage] = useState(/** @type {keyof typeof LANGUAGES} */ ("curl"));
  const models = useFetch("v1/models").value;
  const certificate = useFetch(location.protocol === "https:" ? "health/certificate" : "").value;
  const model = models?.data.find((/** @type {any} */ entry) => entry.ready) ?? models?.data[0];
  const baseUrl = apiBaseUrl(about);
  return section(
    "api",
    t("useApi"),
    h("p", {}, t("useApiIntro", { variable: KEY_VARIABLE })),
    h(Copyable, { label: t("baseUrl"), text: baseUrl }),
    h(ToggleGroup, {
      label: t("example"),
      options: LANGUAGES,
      selected: language,
      onSelect: setLanguage,
    }),
    models &&
      h(Copyable, {
        id: "snippet",
        label: LANGUAGES[language],
        text: SNIPPETS[language](baseUrl, model?.id ?? "MODEL"),
      }),
    certificate?.trusted === false && h("p", { class: "muted" }, t("privateCertificate")),
  );
}

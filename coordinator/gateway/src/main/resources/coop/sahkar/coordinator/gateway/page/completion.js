// Requests a chat completion and streams it into its chat. The stream continues while the user
// views another page or chat.

import { ApiError, getApiKey, streamEvents } from "./api.js";
import { activeRequests, chats, reasoningOf, titleOf } from "./chats.js";
import { formatPercent, t } from "./i18n.js";
import { samplingFields } from "./sampling.js";
import { servedByField } from "./served-by.js";
import { addVersion, revertFailedVersion } from "./versions.js";

/** The minimum time between renders, however fast deltas arrive. */
const RENDER_INTERVAL_MILLIS = 40;

/** @typedef {import("./chats.js").Message} Message */
/** @typedef {import("./chats.js").Stage} Stage */

/**
 * Converts a chat to the request's `messages`. Earlier questions without a response are omitted:
 * one that exceeded the context length would make every later request exceed it too.
 * @param {Message[]} messages
 */
export function toApiMessages(messages) {
  return messages
    .filter(({ role, text }, index) => (role === "user" ? messages[index + 1]?.text !== "" : text))
    .map((message) => ({
      role: message.role,
      content: toApiContent(message),
      ...(message.thought && { reasoning_content: message.thought }),
    }));
}

/** @param {Message} message */
function toApiContent({ text, images = [] }) {
  return images.length === 0
    ? text
    : [...images.map((url) => ({ type: "image_url", image_url: { url } })), { type: "text", text }];
}

/**
 * Lists the machines that a new route has dropped, each with its replacement (`heir`) and the
 * replacement's first layer.
 * @param {Stage[]} oldRoute
 * @param {Stage[]} newRoute
 */
export function replacedMachines(oldRoute, newRoute) {
  const remaining = new Set(newRoute.map((stage) => stage.machine));
  return oldRoute
    .filter((stage) => !remaining.has(stage.machine))
    .map((stage) => {
      const replacement = newRoute.find((other) => other.blocks[1] > stage.blocks[0]);
      return {
        machine: stage.machine,
        heir: replacement?.machine ?? "",
        first: replacement?.blocks[0] ?? 0,
      };
    });
}

class ResponseStream {
  /** @param {string} id the chat id @param {AbortController} controller */
  constructor(id, controller) {
    this.id = id;
    this.controller = controller;
    /** @type {Message} */
    this.message = { role: "assistant", text: "", thought: "", ended: "open" };
    this.firstTokenMillis = 0;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.flushTimer = undefined;
  }

  /** Handles one server-sent event. @param {string} data */
  onEvent(data) {
    if (data === "[DONE]") {
      if (this.message.ended === "open") {
        this.message.ended = undefined;
      }
      return;
    }
    const event = JSON.parse(data);
    if (event.error) {
      throw new ApiError(0, event.error);
    }
    if (event.object === "sahkar.progress") {
      this.onProgress(event);
    }
    const choice = event.choices?.[0];
    const delta = choice?.delta ?? {};
    const { message } = this;
    if (choice && !message.responseId) {
      message.responseId = event.id;
      message.startedAt = Date.now();
    }
    if (choice && event.model) {
      message.model = event.model.replace(/@.*/, "");
    }
    if (delta.content || delta.reasoning_content) {
      this.firstTokenMillis ||= performance.now();
      message.text += delta.content ?? "";
      message.thought += delta.reasoning_content ?? "";
      this.setStatus(delta.content ? "" : t("thinking"));
    }
    if (choice?.finish_reason === "length") {
      message.ended = "length";
    }
    if (event.usage) {
      message.tokens = event.usage.completion_tokens;
    }
    message.millis = this.firstTokenMillis ? performance.now() - this.firstTokenMillis : 0;
    this.flush(false);
  }

  /** @param {any} event */
  onProgress(event) {
    if (event.state === "waiting") {
      const values = { position: event.place };
      this.setStatus(t(event.queue === "account" ? "queuedInAccount" : "queued", values));
    } else if (event.state === "loading") {
      this.setStatus(
        t("loadingModel", { percent: formatPercent(event.percent, 100) }),
        event.percent / 100,
      );
    } else if (event.state === "reading") {
      const percent = formatPercent(event.done, event.total);
      this.setStatus(t("prefill", { percent }), event.done / Math.max(1, event.total));
    } else if (event.state === "mending") {
      this.setStatus(t("recovering"));
    } else if (event.route) {
      /** @type {Stage[]} */
      const route = event.route.map((/** @type {any} */ stage) => ({
        machine: stage.name,
        blocks: stage.blocks,
      }));
      const lost = replacedMachines(this.message.route ?? [], route);
      this.message.lost = [...(this.message.lost ?? []), ...lost];
      this.message.route = route;
      this.message.guests = this.message.guests || event.guest_workers === true;
      this.message.ownWeights = this.message.ownWeights || event.own_weights === true;
      this.setStatus(this.message.text ? "" : t("awaitingFirstToken"));
      this.flush(true);
    }
  }

  /**
   * Sets the status text shown below the response.
   * @param {string} status
   * @param {number} [prefill] the fraction of the prompt that is processed, for a progress bar
   */
  setStatus(status, prefill) {
    const entry = activeRequests.get(this.id);
    if (entry && entry.status !== status) {
      entry.status = status;
      entry.prefill = prefill;
      this.flush(true);
    }
  }

  /** Writes the response into the chat store, at once or throttled. @param {boolean} immediately */
  flush(immediately) {
    if (!immediately) {
      this.flushTimer ??= setTimeout(() => this.flush(true), RENDER_INTERVAL_MILLIS);
    } else {
      clearTimeout(this.flushTimer);
      this.flushTimer = undefined;
      const chat = chats.get(this.id);
      if (chat) {
        const messages = [
          ...chat.messages.slice(0, -1),
          { ...chat.messages.at(-1), ...this.message },
        ];
        chats.put({ ...chat, messages, changed: Date.now() });
      } else {
        this.controller.abort(); // the chat was deleted, or its owner has signed out
      }
    }
  }
}

/**
 * Requests a response to the chat's current messages, or another version of an earlier response.
 * @param {string} id the chat id
 * @param {string} model
 * @param {Record<string, number>} sampling the fields that apply unless the user has set them
 * @param {number} [index] the place of that response
 */
export async function requestCompletion(id, model, sampling, index) {
  const chat = chats.get(id);
  if (!chat || activeRequests.has(id)) {
    return;
  }
  const controller = new AbortController();
  const stream = new ResponseStream(id, controller);
  const apiMessages = toApiMessages(chat.messages.slice(0, index));
  activeRequests.set(id, { controller, status: t("sending") });
  chats.put({
    ...chat,
    model,
    title: chat.title || titleOf(chat.messages[0]?.text ?? ""),
    messages:
      index === undefined
        ? [...chat.messages, { ...stream.message }]
        : addVersion(chat.messages, index, stream.message),
  });
  chats.save();
  try {
    await streamEvents(
      "v1/chat/completions",
      {
        method: "POST",
        signal: controller.signal,
        headers: { "content-type": "application/json", "x-sahkar-progress": "true" },
        body: JSON.stringify({
          model,
          messages: chat.system
            ? [{ role: "system", content: chat.system }, ...apiMessages]
            : apiMessages,
          ...(reasoningOf(chat) && { enable_thinking: reasoningOf(chat) === "on" }),
          ...sampling,
          ...samplingFields(),
          ...servedByField(),
          // Visitors who share an address would otherwise share a cache.
          ...(!getApiKey() && { cache_salt: id }),
          stream: true,
          stream_options: { include_usage: true },
        }),
      },
      (data) => stream.onEvent(data),
    );
  } catch (error) {
    const { message } = stream;
    message.ended = controller.signal.aborted ? "stopped" : "broken";
    if (error instanceof ApiError) {
      message.ended = "failed";
      message.problem = error.message;
      message.code = error.code;
      message.retryAt = error.retryAt;
      if (error.status === 401) {
        dispatchEvent(new Event("sahkar-key-required"));
      }
    }
  } finally {
    activeRequests.delete(id);
    stream.flush(true);
    const latest = chats.get(id);
    if (latest && index !== undefined) {
      const messages = revertFailedVersion(latest.messages, chat.messages[index].version ?? 0);
      chats.put({ ...latest, messages });
    }
  }
}

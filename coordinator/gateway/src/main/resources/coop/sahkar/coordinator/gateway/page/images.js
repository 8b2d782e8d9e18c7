// Images in the chat: attaching them to a message, and showing them.

import { t } from "./i18n.js";
import { h, useEffect, useRef, useState } from "./lib.js";

const MAX_IMAGES_PER_MESSAGE = 10;

/** The coordinator would scale a larger image down to this. */
const MAX_PIXELS = 2048 * 1024;

/** A lossless copy is sent if its data URL is no longer than this, as most screenshots are. */
const MAX_PNG_CHARS = 600_000;
const JPEG_QUALITY = 0.9;

const PICTURE_ICON = "M4 5h16v14H4zM4 16l5-5 4 4 2-2 5 5M15.5 9h.01";
const CAMERA_ICON = "M3 8h4l2-3h6l2 3h4v11H3zM12 10a3 3 0 1 0 0 6 3 3 0 0 0 0-6";

/**
 * Redraws an image at the size that a model needs. That makes a phone photo quick to upload and to
 * store, leaves its metadata behind, and accepts every format that the browser reads.
 * @param {File} file
 * @returns {Promise<string>} a data URL
 */
async function toDataUrl(file) {
  const bitmap = await createImageBitmap(file);
  const pixels = bitmap.width * bitmap.height;
  const scale = Math.min(1, Math.sqrt(MAX_PIXELS / pixels));
  const canvas = document.createElement("canvas");
  canvas.width = Math.max(1, Math.floor(bitmap.width * scale));
  canvas.height = Math.max(1, Math.floor(bitmap.height * scale));
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
  context.fillStyle = "white";
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.imageSmoothingQuality = "high";
  context.drawImage(bitmap, 0, 0, canvas.width, canvas.height);
  bitmap.close();
  const png = file.type === "image/jpeg" ? "" : canvas.toDataURL("image/png");
  return png && png.length <= MAX_PNG_CHARS ? png : canvas.toDataURL("image/jpeg", JPEG_QUALITY);
}

/**
 * The images of the message that is being written. Files can be dropped or pasted anywhere on the
 * page while it is shown.
 * @param {boolean} accepted whether the selected model reads images
 * @param {boolean} hidden whether another page is shown
 */
export function useAttachments(accepted, hidden) {
  const [images, setImages] = useState(/** @type {string[]} */ ([]));
  const [error, setError] = useState(
    /** @type {"" | "imageUnreadable" | "tooManyImages" | "modelReadsNoImages"} */ (""),
  );
  const [loading, setLoading] = useState(0);
  const add = async (/** @type {File[]} */ files) => {
    const free = accepted ? MAX_IMAGES_PER_MESSAGE - images.length - loading : 0;
    const taken = files.slice(0, free);
    setError(!accepted ? "modelReadsNoImages" : files.length > free ? "tooManyImages" : "");
    setLoading((count) => count + taken.length);
    for (const file of taken) {
      try {
        const url = await toDataUrl(file);
        setImages((earlier) => [...earlier, url]);
      } catch {
        setError("imageUnreadable");
      }
      setLoading((count) => count - 1);
    }
  };
  const latestAdd = useRef(add);
  latestAdd.current = add;
  useEffect(() => {
    if (hidden) {
      return undefined;
    }
    const receive = (/** @type {Event} */ event, /** @type {DataTransfer | null} */ data) => {
      if (data?.files.length) {
        event.preventDefault();
        latestAdd.current([...data.files]);
      }
    };
    const listeners = new AbortController();
    const options = { signal: listeners.signal };
    addEventListener(
      "dragover",
      (event) => event.dataTransfer?.types.includes("Files") && event.preventDefault(),
      options,
    );
    addEventListener("drop", (event) => receive(event, event.dataTransfer), options);
    // Office programs copy a picture of the selection along with its text.
    document.addEventListener(
      "paste",
      (event) =>
        event.clipboardData?.types.includes("text/plain") || receive(event, event.clipboardData),
      options,
    );
    return () => listeners.abort();
  }, [hidden]);
  useEffect(() => setError(""), [accepted]);
  const blocked = !accepted && images.length > 0;
  const shownError = blocked ? "modelReadsNoImages" : error;
  return {
    images,
    ready: loading === 0 && !blocked,
    error: shownError && t(shownError, { limit: MAX_IMAGES_PER_MESSAGE }),
    add,
    replace: (/** @type {string[]} */ others) => {
      setImages(others);
      setError("");
    },
  };
}

/**
 * A button that opens the file picker or, with `camera`, the phone's camera.
 * @param {{ camera: boolean, onFiles: (files: File[]) => void }} props
 */
export function AttachButton({ camera, onFiles }) {
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  const label = t(camera ? "takePhoto" : "attachImage");
  return [
    h("input", {
      ref: input,
      type: "file",
      accept: "image/*",
      hidden: true,
      multiple: !camera,
      capture: camera ? "environment" : undefined,
      onChange: (/** @type {any} */ event) => {
        onFiles([...event.target.files]);
        event.target.value = ""; // so that the same file can be chosen again
      },
    }),
    h(
      "button",
      {
        type: "button",
        class: "attach",
        title: label,
        "aria-label": label,
        onClick: () => input.current?.click(),
      },
      h(
        "svg",
        { viewBox: "0 0 24 24", "aria-hidden": true },
        h("path", { d: camera ? CAMERA_ICON : PICTURE_ICON }),
      ),
    ),
  ];
}

/** @param {{ images: string[], onRemove?: (index: number) => void }} props */
export function ImageList({ images, onRemove }) {
  return h(
    "ul",
    { class: onRemove ? "images attachments" : "images" },
    images.map((url, index) => {
      const values = { position: index + 1 };
      return h(
        "li",
        { key: index },
        h("img", { src: url, alt: t("image", values) }),
        onRemove &&
          h(
            "button",
            {
              type: "button",
              "aria-label": t("removeImage", values),
              onClick: () => onRemove(index),
            },
            "×",
          ),
      );
    }),
  );
}

// Draws QR codes, and encodes those whose text the coordinator must not see (ISO/IEC 18004, byte
// mode, error correction level L, mask 0).

import { t } from "./i18n.js";
import { h } from "./lib.js";

/** Each has two blocks of `data` and `parity` bytes; `info` is its version information. */
const VERSIONS = [
  { size: 41, data: 68, parity: 18, centres: [6, 34], info: 0 },
  { size: 45, data: 78, parity: 20, centres: [6, 22, 38], info: 0x07c94 },
  { size: 49, data: 97, parity: 24, centres: [6, 24, 42], info: 0x085bc },
  { size: 53, data: 116, parity: 30, centres: [6, 26, 46], info: 0x09a99 },
];

const FORMAT_INFO = 0x77c4;

/** @typedef {(typeof VERSIONS)[number]} Version */

/** The white margin that scanners need, in modules. */
const QUIET_ZONE = 4;

/** Always dark on white: many scanners cannot read an inverted code. @param {{ rows: string[] }} props */
export function QrCode({ rows }) {
  const size = rows.length + 2 * QUIET_ZONE;
  const runs = rows.flatMap((row, y) =>
    [...row.matchAll(/1+/g)].map((run) => `M${run.index} ${y}h${run[0].length}v1H${run.index}z`),
  );
  return h(
    "svg",
    {
      class: "qr",
      role: "img",
      "aria-label": t("qrCode"),
      viewBox: `${-QUIET_ZONE} ${-QUIET_ZONE} ${size} ${size}`,
    },
    h("path", { d: runs.join("") }),
  );
}

/** Multiplies in GF(256). @param {number} a @param {number} b */
function multiply(a, b) {
  let product = 0;
  for (let bit = 7; bit >= 0; bit--) {
    product = (product << 1) ^ ((product >> 7) * 0x11d) ^ (((b >> bit) & 1) * a);
  }
  return product;
}

/** Appends Reed-Solomon parity. @param {number[]} block @param {number} count */
function withParity(block, count) {
  let generator = [1];
  for (let i = 0, root = 1; i < count; i++, root = multiply(root, 2)) {
    generator = [...generator, 0].map((term, j) => term ^ multiply(generator[j - 1] ?? 0, root));
  }
  const remainder = [...block, ...Array(count).fill(0)];
  for (let i = 0; i < block.length; i++) {
    const factor = remainder[i];
    for (const [j, term] of generator.entries()) {
      remainder[i + j] ^= multiply(term, factor);
    }
  }
  return [...block, ...remainder.slice(block.length)];
}

/** The interleaved blocks, as a string of bits. @param {Uint8Array} bytes @param {Version} version */
function dataBits(bytes, { data, parity }) {
  const binary = (/** @type {number} */ byte) => byte.toString(2).padStart(8, "0");
  const bits = `0100${[bytes.length, ...bytes].map(binary).join("")}0000`.padEnd(
    16 * data,
    "1110110000010001",
  );
  const words = Array.from({ length: 2 * data }, (_, i) =>
    Number.parseInt(bits.slice(8 * i, 8 * i + 8), 2),
  );
  const [first, second] = [words.slice(0, data), words.slice(data)].map((block) =>
    withParity(block, parity),
  );
  return first.map((byte, i) => binary(byte) + binary(second[i])).join("");
}

/** A grid with everything but the data, whose modules are -1. @param {Version} version */
function functionPatterns({ size, centres, info }) {
  /** @type {number[][]} */
  const grid = Array.from({ length: size }, () => Array(size).fill(-1));
  /** @param {number} x @param {number} y @param {number[]} rings their colours, from the centre */
  const square = (x, y, rings) => {
    for (const [row, modules] of grid.entries()) {
      for (const column of modules.keys()) {
        modules[column] =
          rings[Math.max(Math.abs(column - x), Math.abs(row - y))] ?? modules[column];
      }
    }
  };
  for (let i = 0; i < size; i++) {
    grid[6][i] = 1 - (i % 2);
    grid[i][6] = 1 - (i % 2);
  }
  for (const [x, y] of centres.flatMap((x) => centres.map((y) => [x, y]))) {
    if (Math.min(x, y) > 6 || (x !== y && Math.max(x, y) < size - 7)) {
      square(x, y, [1, 0, 1]);
    }
  }
  const finder = [1, 1, 0, 1, 0];
  square(3, 3, finder);
  square(3, size - 4, finder);
  square(size - 4, 3, finder);
  for (let i = 0; i < 15; i++) {
    const bit = (FORMAT_INFO >> i) & 1;
    grid[i < 6 ? i : i < 8 ? i + 1 : size - 15 + i][8] = bit;
    grid[8][i < 8 ? size - 1 - i : i === 8 ? 7 : 14 - i] = bit;
  }
  grid[size - 8][8] = 1;
  for (let i = 0; info > 0 && i < 18; i++) {
    const [a, b] = [size - 11 + (i % 3), Math.floor(i / 3)];
    grid[a][b] = (info >> i) & 1;
    grid[b][a] = (info >> i) & 1;
  }
  return grid;
}

/**
 * Returns rows of `1` for dark modules and `0` for light ones; null for more than 230 bytes.
 * @param {string} text
 */
export function encodeQr(text) {
  const bytes = new TextEncoder().encode(text);
  const version = VERSIONS.find(({ data }) => bytes.length + 2 <= 2 * data);
  if (!version) {
    return null;
  }
  const { size } = version;
  const grid = functionPatterns(version);
  const bits = dataBits(bytes, version);
  let next = 0;
  // The data zigzags through pairs of columns from the right, and skips the timing column.
  for (let right = size - 1, up = true; right > 0; right -= right === 8 ? 3 : 2, up = !up) {
    for (let step = 0; step < 2 * size; step++) {
      const [x, y] = [right - (step % 2), up ? size - 1 - (step >> 1) : step >> 1];
      if (grid[y][x] < 0) {
        grid[y][x] = Number(bits[next++] ?? 0) ^ ((x + y + 1) % 2);
      }
    }
  }
  return grid.map((row) => row.join(""));
}

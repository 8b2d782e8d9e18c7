// The 128 random bits of a recovery code or a device link, and the signing key that is derived from
// them (see KeySeed.java). They are never sent to a coordinator.

import { ALGORITHM, base64url, describeKey, fromBase64, hex } from "./signing.js";

/** @typedef {Uint8Array<ArrayBuffer>} Seed */
/** @typedef {[x: bigint, y: bigint]} Point */

export const GUEST_CODE_PREFIX = "sahkar-guest-";

const SEED_BYTES = 16;
const CHECKSUM_BYTES = 4;
const CODE_CHARS = 32;
const MAX_INPUT_CHARS = 4096;

/** Crockford's base32, which has no characters that look alike. */
const ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

// The prime, order and generator of P-256.
const P = 0xffffffff00000001000000000000000000000000ffffffffffffffffffffffffn;
const N = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
/** @type {Point} */
const G = [
  0x6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296n,
  0x4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5n,
];

/** @param {bigint} value @param {number} length */
function toBytes(value, length) {
  return Uint8Array.from({ length }, (_, i) =>
    Number((value >> BigInt(8 * (length - 1 - i))) & 255n),
  );
}

/** @param {Uint8Array<ArrayBuffer>} bytes */
async function sha256(bytes) {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
}

export function generateSeed() {
  return crypto.getRandomValues(new Uint8Array(SEED_BYTES));
}

/** @param {Seed} seed */
async function codeDigits(seed) {
  const value = BigInt(`0x${hex(seed)}${hex((await sha256(seed)).slice(0, CHECKSUM_BYTES))}`);
  return Array.from(
    value.toString(32).padStart(CODE_CHARS, "0"),
    (digit) => ALPHABET[Number.parseInt(digit, 32)],
  ).join("");
}

/** The seed and the start of its SHA-256, in eight groups of four characters. @param {Seed} seed */
export async function formatRecoveryCode(seed) {
  return (await codeDigits(seed)).replace(/(.{4})(?=.)/g, "$1-");
}

/**
 * Finds a code by its checksum, in any case and spacing, and in surrounding text.
 * @param {string} text
 * @returns {Promise<Seed | null>}
 */
export async function findRecoveryCode(text) {
  const digits = text
    .normalize("NFKC")
    .toUpperCase()
    .replaceAll("O", "0")
    .replaceAll("U", "V")
    .replace(/[IL]/g, "1")
    .replace(/[^0-9A-Z]/g, "")
    .slice(0, MAX_INPUT_CHARS);
  for (let start = 0; start + CODE_CHARS <= digits.length; start++) {
    const candidate = digits.slice(start, start + CODE_CHARS);
    const value = [...candidate].reduce(
      (sum, digit) => sum * 32n + BigInt(ALPHABET.indexOf(digit)),
      0n,
    );
    const seed = toBytes(value >> BigInt(8 * CHECKSUM_BYTES), SEED_BYTES);
    if ((await codeDigits(seed)) === candidate) {
      return seed;
    }
  }
  return null;
}

/**
 * The fragment of a link or a pool's URL that lets the CLI recognize the pool's CA; empty without TLS.
 * @param {string | null} pem
 */
export async function pinOf(pem) {
  return pem ? base64url(await sha256(fromBase64(pem.replace(/-----[^-]+-----|\s/g, "")))) : "";
}

/** @param {bigint} value */
function mod(value) {
  return ((value % P) + P) % P;
}

/** @param {bigint} value */
function inverse(value) {
  let [a, b, x, y] = [mod(value), P, 1n, 0n];
  while (b !== 0n) {
    [a, b, x, y] = [b, a % b, y, x - (a / b) * y];
  }
  return x;
}

/**
 * Adds two points that are not each other's negation.
 * @param {Point} first
 * @param {Point} second
 * @returns {Point}
 */
function add([x1, y1], [x2, y2]) {
  const slope = mod(
    x1 === x2 ? (3n * x1 * x1 - 3n) * inverse(2n * y1) : (y2 - y1) * inverse(x2 - x1),
  );
  const x = mod(slope * slope - x1 - x2);
  return [x, mod(slope * (x1 - x) - y1)];
}

/**
 * Derives a seed's key. WebCrypto cannot compute a public key, and only Chromium imports a private
 * key without one.
 * @param {Seed} seed
 */
export async function deriveKey(seed) {
  const hash = await sha256(
    Uint8Array.of(...new TextEncoder().encode("sahkar-key-seed-1"), ...seed),
  );
  const scalar = (BigInt(`0x${hex(hash)}`) % (N - 1n)) + 1n;
  let point = G;
  for (const bit of scalar.toString(2).slice(1)) {
    point = add(point, point);
    point = bit === "1" ? add(point, G) : point;
  }
  const [x, y, d] = [...point, scalar].map((value) => base64url(toBytes(value, 32)));
  const jwk = { kty: "EC", crv: "P-256", x, y };
  return describeKey(
    await crypto.subtle.importKey("jwk", jwk, ALGORITHM, true, ["verify"]),
    await crypto.subtle.importKey("jwk", { ...jwk, d }, ALGORITHM, false, ["sign"]),
    "",
  );
}

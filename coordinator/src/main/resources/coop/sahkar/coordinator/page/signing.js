// This browser's signing keys, and the statements that they sign (see Statement.java). Private keys
// are non-extractable: scripts can sign with them, but cannot read them.

import { getJson, postAnonymously } from "./api.js";
import { awaitRequest, openDatabase } from "./database.js";
import { LocalError } from "./requests.js";

/**
 * @typedef {object} DeviceKey
 * @property {string} id the device id: the start of the public key's SHA-256
 * @property {string} code the public key (SubjectPublicKeyInfo) in base64url
 * @property {CryptoKey} privateKey
 * @property {string} account empty for a key that was created before its account
 */

/**
 * The response of `MEMBER_PATH`.
 * @typedef {object} Member
 * @property {string} name
 * @property {boolean} votes
 * @property {string[]} devices
 * @property {{ device: string, effective_at: number, needs_approval?: boolean } | null} replacement
 * @property {string} pool_id
 * @property {number} sequence the sequence number of the member's last statement
 * @property {boolean} own_key false if another account issued this browser's API key
 */

export const MEMBER_PATH = "v1/account/signing-keys";

/** Browsers provide WebCrypto only on HTTPS and localhost. */
export const CAN_SIGN = crypto.subtle !== undefined;

const DATABASE = "sahkar-signing";
const STORE = "keys";
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DEVICE_ID_CHARS = 16;
const API_KEY_BYTES = 24;

const utf8 = new TextEncoder();

/** @param {ArrayBuffer} bytes */
function base64url(bytes) {
  const base64 = btoa(String.fromCharCode(...new Uint8Array(bytes)));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** @param {Uint8Array} bytes */
function hex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** @param {BufferSource} bytes */
async function sha256Hex(bytes) {
  return hex(new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)));
}

/** The Merkle leaf hash of a record entry (RFC 9162). @param {string} entry */
export function leafHash(entry) {
  return sha256Hex(utf8.encode(`\0${entry}`));
}

/**
 * Creates a key. Resolves only once it is on disk, because a registered key that is then lost takes
 * days to replace.
 * @param {string} account
 * @returns {Promise<DeviceKey>}
 */
export async function createDeviceKey(account) {
  try {
    const { publicKey, privateKey } = await crypto.subtle.generateKey(ALGORITHM, false, ["sign"]);
    const encoded = await crypto.subtle.exportKey("spki", publicKey);
    const id = (await sha256Hex(encoded)).slice(0, DEVICE_ID_CHARS);
    const key = { id, code: base64url(encoded), privateKey, account };
    const database = await openDatabase(DATABASE, STORE);
    await new Promise((resolve, reject) => {
      const transaction = database.transaction(STORE, "readwrite", { durability: "strict" });
      transaction.oncomplete = resolve;
      transaction.onabort = reject;
      transaction.objectStore(STORE).put(key);
      database.close();
    });
    navigator.storage?.persist?.().catch(() => false); // asks the browser not to evict the key
    return key;
  } catch {
    throw new LocalError("signingUnavailable");
  }
}

/**
 * This browser's registered key for a member, or else one that awaits approval; null if it has none.
 * @param {Member} member
 */
export async function findDeviceKey(member) {
  try {
    const database = await openDatabase(DATABASE, STORE);
    /** @type {DeviceKey[]} */
    const keys = await awaitRequest(database.transaction(STORE).objectStore(STORE).getAll());
    database.close();
    return (
      keys.find((key) => member.devices.includes(key.id)) ??
      keys.find((key) => key.account === member.name) ??
      null
    );
  } catch {
    return null;
  }
}

/**
 * Signs and submits a statement of the signed-in member.
 * @param {string} content the verb and its arguments
 */
export async function submitStatement(content) {
  // Fetched again, because another device may have used the next sequence number.
  /** @type {Member} */
  const member = await getJson(MEMBER_PATH);
  await submitAs(member, member.sequence + 1, content);
}

/**
 * Generates an API key and registers it with a signature. Without a valid API key the last sequence
 * number is unknown, so this uses the time.
 * @param {Member} member as last seen
 */
export async function recoverApiKey(member) {
  const apiKey = `sk-sahkar-${hex(crypto.getRandomValues(new Uint8Array(API_KEY_BYTES)))}`;
  const sequence = Math.max(member.sequence + 1, Date.now());
  await submitAs(member, sequence, `api-key ${await sha256Hex(utf8.encode(apiKey))}`);
  return apiKey;
}

/** @param {Member} member @param {number} sequence @param {string} content */
async function submitAs(member, sequence, content) {
  const key = await findDeviceKey(member);
  if (!key || !member.devices.includes(key.id)) {
    throw new LocalError("deviceNotRegistered");
  }
  const statement = `sahkar-statement-1 ${member.pool_id} ${member.name} ${sequence} ${content}`;
  const signature = await crypto.subtle.sign(ALGORITHM, key.privateKey, utf8.encode(statement));
  await postAnonymously("v1/statements", { statement, signature: base64url(signature) });
}

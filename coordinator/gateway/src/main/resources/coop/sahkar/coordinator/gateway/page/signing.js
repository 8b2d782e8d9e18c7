// This browser's signing keys, and the statements that they sign (see Statement.java). Private keys
// are non-extractable: scripts can sign with them, but cannot read them.

import { getApiKey, getJson, postAnonymously } from "./api.js";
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
 * @property {number} max_devices
 * @property {string | null} [recovery_code] its id among `devices`; absent until all coordinators
 *     support recovery codes and links
 * @property {{ device: string, valid: boolean, expires_at: number } | null} [link] the latest device link
 * @property {Record<string, { name: string, added_at: number, api_keys: number, has_this_key: boolean }>} [device_details]
 *     by device id; absent until all coordinators support names
 * @property {boolean} own_key false if another account issued this browser's API key
 */

export const MEMBER_PATH = "v1/account/signing-keys";

/** Browsers provide WebCrypto only on HTTPS and localhost. */
export const CAN_SIGN = crypto.subtle !== undefined;

const DATABASE = "sahkar-signing";
const STORE = "keys";
export const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DEVICE_ID_CHARS = 16;
const API_KEY_BYTES = 24;

/** Keys that cannot be stored. They sign until the page is closed. @type {DeviceKey[]} */
const temporaryKeys = [];

const utf8 = new TextEncoder();

/** @param {string} text in base64 or base64url */
export function fromBase64(text) {
  return Uint8Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), (c) =>
    c.charCodeAt(0),
  );
}

/** @param {ArrayBuffer | Uint8Array} bytes */
export function base64url(bytes) {
  const base64 = btoa(String.fromCharCode(...new Uint8Array(bytes)));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** @param {Uint8Array} bytes */
export function hex(bytes) {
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
 * @param {CryptoKey} publicKey
 * @param {CryptoKey} privateKey
 * @param {string} account
 * @returns {Promise<DeviceKey>}
 */
export async function describeKey(publicKey, privateKey, account) {
  const encoded = await crypto.subtle.exportKey("spki", publicKey);
  const id = (await sha256Hex(encoded)).slice(0, DEVICE_ID_CHARS);
  return { id, code: base64url(encoded), privateKey, account };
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
    const key = await describeKey(publicKey, privateKey, account);
    const database = await openDatabase(DATABASE, STORE);
    await new Promise((resolve, reject) => {
      const transaction = database.transaction(STORE, "readwrite", { durability: "strict" });
      transaction.oncomplete = resolve;
      transaction.onabort = reject;
      transaction.objectStore(STORE).put(key);
      database.close();
    });
    requestPersistence();
    return key;
  } catch {
    throw new LocalError("signingUnavailable");
  }
}

/** Asks the browser not to evict this site's data. Firefox answers only when its user has. */
export async function requestPersistence() {
  return (await navigator.storage?.persist?.().catch(() => false)) ?? false;
}

/** Signs with a key until the page is closed or the member signs out. @param {DeviceKey} key */
export function holdTemporarily(key) {
  temporaryKeys.push(key);
}

addEventListener("sahkar-key-set", () => getApiKey() || temporaryKeys.splice(0));

/** The keys of all accounts of this browser. @returns {Promise<DeviceKey[]>} */
async function loadDeviceKeys() {
  try {
    const database = await openDatabase(DATABASE, STORE);
    const keys = await awaitRequest(database.transaction(STORE).objectStore(STORE).getAll());
    database.close();
    return [...keys, ...temporaryKeys];
  } catch {
    return temporaryKeys;
  }
}

/**
 * This browser's registered key for a member, or else one that awaits approval; null if it has none.
 * @param {Member} member
 */
export async function findDeviceKey(member) {
  const keys = await loadDeviceKeys();
  return (
    keys.find((key) => member.devices.includes(key.id)) ??
    keys.find((key) => key.account === member.name) ??
    null
  );
}

/** @param {DeviceKey} key @param {string} text */
async function sign(key, text) {
  return base64url(await crypto.subtle.sign(ALGORITHM, key.privateKey, utf8.encode(text)));
}

/**
 * Asks the pool for which members a key signs. Needs no API key.
 * @param {DeviceKey} key
 * @returns {Promise<Member[]>}
 */
export async function lookUpKey(key) {
  const signature = await sign(key, `sahkar-key-proof-1 ${key.code}`);
  return (await postAnonymously("v1/signing-keys/lookup", { public_key: key.code, signature }))
    .data;
}

/** The members for whom this browser signs, by name. */
export async function findSigners() {
  /** @type {Map<string, { member: Member, key: DeviceKey }>} */
  const signers = new Map();
  for (const key of await loadDeviceKeys()) {
    for (const member of await lookUpKey(key)) {
      if (key.account === "" || key.account === member.name) {
        signers.set(member.name, { member, key });
      }
    }
  }
  return signers;
}

/** The signed-in member as of now, and this browser's registered key. */
export async function currentSigner() {
  // Fetched again, because another device may have used the next sequence number.
  /** @type {Member} */
  const member = await getJson(MEMBER_PATH);
  const key = await findDeviceKey(member);
  if (!key || !member.devices.includes(key.id)) {
    throw new LocalError("deviceNotRegistered");
  }
  return { member, key };
}

/**
 * Signs and submits a statement of the signed-in member.
 * @param {string} content the verb and its arguments
 */
export async function submitStatement(content) {
  const { member, key } = await currentSigner();
  await submitAs(member, key, content);
}

/**
 * Generates an API key and registers it with a signature.
 * @param {Member} member
 * @param {DeviceKey} key
 */
export async function recoverApiKey(member, key) {
  const apiKey = `sk-sahkar-${hex(crypto.getRandomValues(new Uint8Array(API_KEY_BYTES)))}`;
  await submitAs(member, key, `api-key ${await sha256Hex(utf8.encode(apiKey))}`);
  return apiKey;
}

/**
 * Submits a member's next statement, and advances `member.sequence`.
 * @param {Member} member
 * @param {DeviceKey} key
 * @param {string} content
 * @param {"device" | "recovery_code" | "link"} [kind] what holds the key that `add-device` adds
 */
export async function submitAs(member, key, content, kind = "device") {
  member.sequence += 1;
  const statement = `sahkar-statement-1 ${member.pool_id} ${member.name} ${member.sequence} ${content}`;
  await postAnonymously("v1/statements", {
    statement,
    signature: await sign(key, statement),
    kind,
  });
}

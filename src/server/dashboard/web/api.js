// Reads the admin server's routes, and keeps the admin token.

import { load, save } from "./storage.js";

const TOKEN_ITEM = "kvferry-admin-token";
const TIMEOUT_MS = 10_000;

export class HttpError extends Error {
  /** @param {Response} response */
  constructor({ status, statusText }) {
    super(`HTTP ${status} ${statusText}`.trim());
    this.status = status;
  }
}

let token = load(TOKEN_ITEM);
let isOnTrial = false;

export function hasToken() {
  return token !== "";
}

/** Whether the server has yet to accept the token. */
export function isTokenOnTrial() {
  return isOnTrial;
}

/** @param {string} value The new token. An empty one signs out. */
export function setToken(value) {
  token = value;
  isOnTrial = hasToken();
  save(TOKEN_ITEM, "");
}

/** Keeps the token for a reload of the page, now that the server has accepted it. */
export function keepToken() {
  if (isOnTrial) {
    isOnTrial = false;
    save(TOKEN_ITEM, token);
  }
}

/** Whether the token has a character that no HTTP header may hold. */
export function hasUnsendableToken() {
  return /[^\t -~\u0080-\u{10ffff}]/u.test(token);
}

/**
 * Returns a string with one character for each byte of `text` in UTF-8.
 * @param {string} text
 */
export function toByteString(text) {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
}

/**
 * Fetches the JSON at `path`, which is relative to the page.
 * @template T
 * @param {string} path
 * @returns {Promise<T>}
 * @throws {HttpError} If the status is not 200. Any other error means that no answer arrived.
 */
export async function read(path) {
  const response = await fetch(path, {
    headers: hasToken() ? { Authorization: `Bearer ${toByteString(token)}` } : {},
    cache: "no-store",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  if (!response.ok) {
    throw new HttpError(response);
  }
  return response.json();
}

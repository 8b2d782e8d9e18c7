// Promises for IndexedDB.

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
export function awaitRequest(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/**
 * Opens a database with one object store, whose records are keyed by `id`.
 * @param {string} name
 * @param {string} store
 */
export function openDatabase(name, store) {
  const request = indexedDB.open(name, 1);
  request.onupgradeneeded = () => request.result.createObjectStore(store, { keyPath: "id" });
  return awaitRequest(request);
}

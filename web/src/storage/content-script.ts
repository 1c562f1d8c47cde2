// An extension's content script has the IndexedDB, localStorage, files and locks of the site that it runs on.

/** Why nothing is stored in a content script. */
export const sharedWithSite = "a content script shares its storage with the site";

/** Decided at the start, because a script loses `chrome.runtime` when its extension is updated. */
export const inContentScript = /* @__PURE__ */ isContentScript();

function isContentScript(): boolean {
  const { chrome } = globalThis as { chrome?: { runtime?: { getURL?(path: string): string } } };
  try {
    // Some ordinary pages imitate `chrome.runtime`, so its presence proves nothing.
    const scheme = /^[\w-]+-extension:/;
    return scheme.test(chrome?.runtime?.getURL?.("") ?? "") && !scheme.test(origin);
  } catch {
    return false;
  }
}

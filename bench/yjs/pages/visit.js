// What the pages of both subjects share: the document, and the times since the navigation.
import { Doc } from "yjs";

const script = performance.now();
const parameters = new URLSearchParams(location.hash.slice(1));
export const url = parameters.get("url");
export const name = parameters.get("name");
export const doc = new Doc();

const shown = new Promise((resolve) => {
  doc.getText().observe(({ target }) => {
    document.body.textContent = target.toString();
    if (target.length === Number(parameters.get("length"))) resolve(performance.now());
  });
});

/** Hands the times to visits.mjs. */
export async function synced() {
  const now = performance.now();
  globalThis.visited({ script, shown: await shown, synced: now });
}

// Connects with a key of hyroute's choice and with a seed, and shows the result. NODE_URL is set when this is bundled.
import { connect } from "hyroute";

async function report() {
  const { runtime } = globalThis.chrome;
  const warnings = [];
  const options = { module: runtime.getURL("hyroute.wasm"), keep: true, warning: ({ code }) => warnings.push(code) };
  const me = await connect(NODE_URL, options);
  const seeded = await connect(NODE_URL, { ...options, seed: crypto.getRandomValues(new Uint8Array(32)) });
  await Promise.all([me.ready, seeded.ready]);
  await Promise.all([me.close(), seeded.close()]);
  document.body.dataset.result = JSON.stringify({ address: me.address, warnings, page: runtime.getURL("page.html") });
}

void report();

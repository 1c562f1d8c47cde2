// Keys and `keep` when storage is denied, and when one page connects more than once.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { files, stage } from "./stage.mjs";

let set;
before(async () => {
  const headers = { "access-control-allow-origin": "*" };
  const shared = Object.fromEntries(Object.entries(files()).map(([path, file]) => [path, { ...file, headers }]));
  const body = '<iframe sandbox="allow-scripts" src="/"></iframe>';
  const anyOrigin = ["--origins", "*"]; // that of a sandboxed frame is null
  set = await stage({ ...shared, "/sandbox": { type: "text/html", body } }, anyOrigin);
});
after(() => set.close());

async function open(t, path = "") {
  const page = await set.open(undefined, set.server.url + path);
  t.after(() => page.context().close());
  return page;
}

/** Connects a runtime that takes no messages until the test registers a listener. */
const connect = (page, options = {}) =>
  page.evaluate(
    async ([url, options]) => {
      globalThis.warnings = [];
      const warning = ({ code }) => warnings.push(code);
      globalThis.me = await (await import("/hyroute.js")).connect(url, { direct: false, warning, ...options });
      return me.address;
    },
    [set.node.url, options],
  );

const randomSeed = () => crypto.getRandomValues(new Uint8Array(32));

const denials = {
  "in a sandboxed frame": async (t) => (await open(t, "sandbox")).frames()[1],
  "with Web Locks denied": async (t) => {
    const page = await open(t);
    await page.evaluate(() => {
      navigator.locks.request = () => Promise.reject(new DOMException("denied", "SecurityError"));
    });
    return page;
  },
};
for (const [where, deny] of Object.entries(denials)) {
  test(`${where}, a runtime warns once and works`, async (t) => {
    const peer = await open(t);
    const to = await connect(peer);
    await peer.evaluate(() => void me.on("message", (message) => message.reply("pong")));
    const page = await deny(t);
    for (const options of [{}, { keep: true }, { keep: true, seed: randomSeed() }]) {
      await connect(page, options);
      assert.equal(await page.evaluate(async (to) => (await me.request(to, "ping")).value, to), "pong");
      const expected = options.seed ? /^session-not-kept$/ : /^(key-not-kept|no-web-locks)$/;
      assert.match(await page.evaluate(() => warnings.join()), expected);
    }
  });
}

// How an effect that StrictMode runs twice disposes of its first runtime.
const remounts = [
  ["close", {}],
  ["close", { name: "named" }],
  ["close", { seed: randomSeed() }],
  ["close", { policy: { groups: {} } }],
  ["abort", {}],
  ["await close", {}],
];
for (const [cleanup, more] of remounts) {
  test(`keep survives connect, ${cleanup}, connect with options [${Object.keys(more)}]`, async (t) => {
    const options = { keep: true, direct: false, ...more };
    const [page, peer] = [await open(t), await open(t)];
    const [address, to] = [await connect(page, options), await connect(peer)];
    await peer.evaluate(() => {
      globalThis.requests = [];
      me.on("message", (message) => void requests.push(message));
      for (const event of ["reset", "gap"]) me.on(event, () => warnings.push(event));
    });
    await page.evaluate((to) => void me.request(to, "question"), to);
    await peer.waitForFunction(() => requests.length === 1);
    await page.reload();

    const second = await page.evaluate(
      async ([url, options, cleanup]) => {
        const { connect } = await import("/hyroute.js");
        const controller = new AbortController();
        const first = connect(url, { ...options, signal: controller.signal });
        const closed = first.then((me) => me.close()).catch(() => {});
        if (cleanup === "abort") controller.abort();
        if (cleanup === "await close") await closed;
        globalThis.me = await connect(url, options);
        return [me.address, me.restored.length];
      },
      [set.node.url, options, cleanup],
    );
    assert.deepEqual(second, [address, 1]);
    await peer.evaluate(() => requests[0].reply("answer"));
    assert.equal(await page.evaluate(async () => (await me.restored[0].outcome).value), "answer");
    assert.deepEqual(await peer.evaluate(() => [requests.length, warnings]), [1, []]);
    assert.deepEqual([...page.faults, ...peer.faults], []);
  });
}

test("the database of keys opens before the lock of a key is granted", async (t) => {
  const page = await open(t);
  await page.evaluate(() => {
    const [openDatabase, request] = [indexedDB.open.bind(indexedDB), navigator.locks.request.bind(navigator.locks)];
    const opening = Promise.withResolvers();
    indexedDB.open = (...parameters) => {
      opening.resolve();
      return openDatabase(...parameters);
    };
    navigator.locks.request = (...parameters) => opening.promise.then(() => request(...parameters));
  });
  // A node's handshake would open the same database, for its domain.
  const warnings = await page.evaluate(async () => {
    const codes = [];
    const options = { domain: "localhost", warning: ({ code }) => codes.push(code) };
    await hyroute.connect(`ws://${location.host}/no-node`, options);
    return codes;
  });
  assert.deepEqual(warnings, []);
});

test("a second runtime in a page gets its own key, which the tab uses after a reload", async (t) => {
  const page = await open(t);
  const [first, second] = [await connect(page), await connect(page)];
  assert.notEqual(first, second);
  await page.reload();
  assert.equal(await connect(page), second);
});

test("a key made without WebCrypto's Ed25519 stays in use when the browser gains it", async (t) => {
  const page = await open(t);
  await page.evaluate(() => {
    crypto.subtle.generateKey = () => Promise.reject(new DOMException("unknown algorithm", "NotSupportedError"));
  });
  const address = await connect(page);
  await page.reload();
  assert.equal(await connect(page), address);
});

const databases = (page) => page.evaluate(async () => (await indexedDB.databases()).map(({ name }) => name));
const sendToNobody = (page) =>
  page.evaluate(async () => {
    me.send(me.address.replace(/[^/]+$/, "absent"), "private", { deadline: 600_000 }).catch(() => {});
    await me.stats();
  });
const tell = (page, event) => page.evaluate((event) => void document.dispatchEvent(new Event(event)), event);

test("clearStorage forgets the keys and sessions of all tabs, and those that are open go on", async (t) => {
  const [page, other] = [await open(t), await open(t)];
  const second = await set.open(page.context());
  const addresses = [await connect(page, { keep: true }), await connect(second, { keep: true })];
  await connect(other);
  await sendToNobody(second);
  await tell(second, "freeze");
  await page.evaluate(() => me.close().then(hyroute.clearStorage));
  assert.deepEqual(await databases(page), ["hyroute"]);

  await tell(second, "resume");
  await second.evaluate(() => void me.on("message", (message) => message.reply("pong")));
  assert.equal(await other.evaluate(async (to) => (await me.request(to, "ping")).value, addresses[1]), "pong");
  assert.deepEqual(await second.evaluate(() => warnings), ["session-not-kept"]);
  for (const tab of [page, second]) {
    await tab.reload();
    assert.ok(!addresses.includes(await connect(tab, { keep: true })));
    assert.deepEqual(await tab.evaluate(() => [me.restored, warnings]), [[], []]);
  }
});

test("clearStorage says when it fails", async (t) => {
  const page = await open(t);
  const error = await page.evaluate(() => {
    IDBFactory.prototype.open = () => new EventTarget();
    return told(hyroute.clearStorage());
  });
  assert.equal(error.code, "store");
  assert.match(error.message, /IndexedDB did not answer in 5 s/);
});

test("a running page does not block the deletion of its databases", async (t) => {
  const page = await open(t);
  await connect(page, { keep: true });
  const deleted = await page.evaluate(
    (names) =>
      Promise.all(
        names.map(
          (name) =>
            new Promise((resolve) => {
              const request = indexedDB.deleteDatabase(name);
              request.onsuccess = request.onblocked = ({ type }) => resolve(type);
            }),
        ),
      ),
    (await databases(page)).filter((name) => name !== "hyroute"),
  );
  assert.deepEqual(deleted, ["success"]);
  assert.deepEqual(await page.evaluate(() => warnings), ["session-not-kept"]);
});

test("a session that went on without storage is not resumed from its old state, and later ones are kept", async (t) => {
  const page = await open(t);
  const address = await connect(page, { keep: true });
  await sendToNobody(page);
  await tell(page, "freeze");
  await page.evaluate(() => {
    IDBDatabase.prototype.transaction = () => {
      throw new DOMException("the connection is closing", "InvalidStateError");
    };
  });
  await tell(page, "resume");
  await page.evaluate(() => me.stats());
  assert.deepEqual(await page.evaluate(() => warnings), ["session-not-kept"]);
  for (const restored of [0, 1]) {
    await page.reload();
    assert.equal(await connect(page, { keep: true }), address);
    assert.equal(await page.evaluate(() => me.restored.length), restored);
    await sendToNobody(page);
  }
});

test("without IndexedDB, two pages with one seed still do not both run", async (t) => {
  const page = await open(t);
  const options = { keep: true, seed: randomSeed() };
  await page.evaluate(() => {
    IDBFactory.prototype.open = () => {
      throw new DOMException("denied", "SecurityError");
    };
  });
  await connect(page, options);
  await assert.rejects(connect(await set.open(page.context()), options), /another page is using this runtime's key/);
});

test("a session outlives a load whose module cannot be downloaded", async (t) => {
  const page = await open(t);
  await connect(page, { keep: true });
  await sendToNobody(page);
  await page.reload();
  await assert.rejects(connect(page, { keep: true, module: "/gone.wasm" }), /cannot load hyroute\.wasm/);
  await connect(page, { keep: true });
  assert.deepEqual(await page.evaluate(() => me.restored.map(({ value }) => value)), ["private"]);
});

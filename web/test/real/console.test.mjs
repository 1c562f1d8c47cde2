// The console, in Chromium and Firefox. The browsers share each test's nodes, which keeps the tests short.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { startCluster } from "../../../internal/testbed/launcher.mjs";
import { escapePattern } from "../../dist/hyroute-node.js";
import { root } from "../corpus.mjs";
import { browser } from "./chromium.mjs";
import { open } from "./clients.mjs";
import { ConsoleTab } from "./console-tab.mjs";
import { durableNode } from "./durable-node.mjs";
import { firefox as startFirefox } from "./firefox.mjs";
import { loginConfig, sign } from "./login-config.mjs";
import { freePort, startNode } from "./message-node.mjs";

process.chdir(root); // where a binary without built-in pages finds the console

const markup = `<img src=x onerror="alert(1)"></td>&amp;%41`;
let chromium;
let firefox;
before(async () => {
  firefox = startFirefox();
  chromium = await browser();
});
after(() => Promise.all([chromium.close(), firefox.close()]));

const urlOf = (node, path = "/console/") => new URL(path, node.url.replace("ws:", "http:")).href;

/** Opens the console in both browsers. Returns a function that runs steps in both, and checks for faults. */
async function visit(t, node) {
  const page = await chromium.newPage();
  await page.goto(urlOf(node));
  const tabs = [page, await firefox.open(urlOf(node))].map((page) => new ConsoleTab(page));
  for (const tab of tabs) {
    t.after(() => tab.page.close());
    await tab.watch();
  }
  return async (steps) => {
    await Promise.all(tabs.map(steps));
    for (const { page } of tabs) assert.deepEqual(await page.evaluate(() => faults), []);
  };
}

/** Gives a tenant a user, a room, a log, a queue and a subscription, with markup in each name and value. */
async function addTenant(t, node, org) {
  const name = `${org}.${markup}`;
  const all = { send: true, consume: true, browse: true, manage: true, createAddress: true };
  const patterns = [`${org}.#`, `rooms.${org}.#`, `$users.${escapePattern(name)}`];
  const claims = { sub: name, rights: patterns.map((pattern) => ({ pattern, ...all })) };
  const me = await open(t, node.url, { token: sign(claims), seed: crypto.getRandomValues(new Uint8Array(32)) });
  const room = await me.join(name, { state: `state of ${name}` });
  const log = await room.openLog();
  await log.append(`entry of ${name}`);
  await me.queue(name).send(`job of ${name}`);
  const subscriber = await me.topic(`${org}.news`).subscribe(() => {}, { durable: name });
  await subscriber.close();
  await me.topic(`${org}.news`).publish("news");
  return { org, name, claims, publish: () => me.topic(name).publish(`message of ${name}`) };
}

test("two tenants see only their own, markup stays text, and the token is kept nowhere", async (t) => {
  const node = await durableNode(t, ["--console", "--config", loginConfig(t)]);
  const tenants = [await addTenant(t, node, "acme"), await addTenant(t, node, "globex")];
  const inBoth = await visit(t, node);
  for (const [own, other] of [tenants, tenants.toReversed()]) {
    const { name } = own;
    const token = sign(own.claims);
    const showsOnlyOwn = async (tab, text) => {
      await tab.shows("td", text);
      assert.ok(!(await tab.text()).includes(other.org));
      assert.equal(await tab.page.evaluate(() => document.images.length), 0);
    };
    await inBoth(async (tab) => {
      await tab.shows("#locked", "needs a token");
      await tab.enter("token", token);
      await showsOnlyOwn(tab, name);
      await tab.shows("#connections-total", "1");
      await tab.shows("#queues-total", "2");
      for (const [view, detail] of Object.entries({ Rooms: "state", Logs: "entry" })) {
        await tab.click(view);
        await showsOnlyOwn(tab, name);
        await tab.click(name);
        await showsOnlyOwn(tab, `${detail} of ${name}`);
      }
      await tab.click("Queues");
      await showsOnlyOwn(tab, `queue:///${name}`);
      await tab.click(`queue:///${name}`);
      await showsOnlyOwn(tab, `job of ${name}`);
      await tab.click("Queues");
      await tab.shows("tr", `topic:///${own.org}.news`, name);
      await tab.click(`topic:///${own.org}.news`);
      await tab.shows("#queue", `for ${name}`, "no consumer");
      await tab.shows("#rows tr", `topic:///${own.org}.news`, name);
      await tab.click("Dead letters");
      await tab.shows("#notice", "browse on queue:///dead-letters");
      await tab.click("Usage");
      await showsOnlyOwn(tab, name);
    });
    await inBoth((tab) => tab.follow("#"));
    await other.publish();
    await own.publish();
    await inBoth(async (tab) => {
      await showsOnlyOwn(tab, `message of ${name}`);
      assert.ok(!(await tab.traces()).includes(token));
      await tab.page.evaluate((room) => location.assign(`#members=${encodeURIComponent(room)}`), other.name);
      await tab.shows("#notice", "permission");
      await tab.click("Forget token");
      assert.doesNotMatch(await tab.text(), /acme|globex/);
    });
  }
});

test("an expired token empties the page, and a token without rights is told so", async (t) => {
  const node = await durableNode(t, ["--console", "--config", loginConfig(t)]);
  const { name, claims } = await addTenant(t, node, "acme");
  const inBoth = await visit(t, node);
  await inBoth(async (tab) => {
    await tab.page.evaluate(() => {
      const rows = document.getElementById("rows");
      const note = () => {
        globalThis.hadRows ||= rows.textContent.includes("acme");
      };
      new MutationObserver(note).observe(rows, { childList: true, subtree: true });
    });
    // On a busy computer, a token can expire before it has shown anything.
    for (let seconds = 1; !(await tab.page.evaluate(() => globalThis.hadRows)); seconds *= 2) {
      await tab.enter("token", sign(claims, seconds));
      await tab.shows("#trouble", "expired");
    }
    assert.doesNotMatch(await tab.text(), /acme/);
    await tab.enter("token", sign(claims));
    await tab.shows("td", name);
    await tab.click("Forget token");
    await tab.enter("token", sign({ sub: "nobody" }));
    await tab.shows("#notice", "manage");
    await tab.click("Queues");
    await tab.shows("#notice", "browse");
  });
});

test("the lists and the tail continue after a restart", async (t) => {
  const node = await durableNode(t, ["--console"]);
  const inBoth = await visit(t, node);
  await inBoth(async (tab) => {
    await tab.click("Tail");
    await tab.enter("topic", "news::audit");
    await tab.shows("#tail-notice", "only reads");
    await tab.follow("news");
    await tab.click("Queues");
  });
  await node.kill();
  await inBoth((tab) => tab.shows("#trouble", "cannot be reached"));
  await node.start();
  const me = await open(t, node.url);
  await me.queue("later").send("job");
  await inBoth(async (tab) => {
    await tab.shows("td", "queue:///later");
    await tab.shows("#server", "Connected");
    await tab.click("Tail");
    await tab.shows("#tail-notice", "may have missed");
  });
  await Promise.all(Array.from({ length: 250 }, (_, i) => me.topic("news").publish(i)));
  await me.topic("news").publish(Buffer.from("{invalid"), { contentType: "application/json" });
  for (const value of [new Map([["big", 1n]]), Uint8Array.of(0, 255), Buffer.from("21 °C"), "x".repeat(100_000)]) {
    await me.topic("news").publish(value);
  }
  await inBoth(async (tab) => {
    await tab.shows("#messages", "{invalid", '[["big","1"]]', "2 bytes: 00 ff", "21 °C", "x…");
    assert.equal(await tab.page.evaluate(() => document.querySelectorAll("#messages tbody tr").length), 200);
  });
});

test("one node shows a whole cluster, also after the queue owner has left", async (t) => {
  const cluster = await startCluster(["--no-web", "--console"]);
  t.after(() => cluster.close());
  const { nodes } = cluster;
  const clients = new Map();
  for (const node of nodes) {
    const me = await open(t, node.url);
    clients.set(node, me);
    await me.join("lobby");
  }
  const owner = await cluster.owner();
  const [near, far] = nodes.filter((node) => node !== owner);
  const inBoth = await visit(t, near);
  await inBoth(async (tab) => {
    await tab.shows("th", "Node");
    await tab.shows("#rows", ...[...clients.values()].map(({ url }) => url));
    await tab.click("Rooms");
    await tab.click("lobby");
    await tab.shows("#range", "1 to 3 of 3");
    await tab.follow("news");
  });
  await clients.get(far).topic("news").publish("from another node");
  await inBoth(async (tab) => {
    await tab.shows("td", "from another node");
    await tab.click("Queues");
  });
  await clients.get(owner).close();
  await owner.stop();
  await clients.get(far).queue("later").send("job", { deadline: Infinity });
  await inBoth((tab) => tab.shows("td", "queue:///later"));
  for (const me of clients.values()) await me.close();
});

test("the console fits a phone, works by keyboard, and makes no call while it is hidden", async (t) => {
  const node = await durableNode(t, ["--console"]);
  const me = await open(t, node.url);
  const long = "z".repeat(150);
  await Promise.all([...Array(50).keys(), long].map((name) => me.join(String(name))));
  const page = await chromium.newPage({ viewport: { width: 320, height: 640 } });
  t.after(() => page.close());
  const tab = new ConsoleTab(page);
  const focused = () => page.evaluate(() => document.activeElement.textContent);
  const tabTo = async (text) => {
    await tab.shows("a, button", text);
    for (let presses = 0; (await focused()) !== text; presses++) {
      assert.ok(presses < 10, `Tab does not reach ${text}`);
      await page.keyboard.press("Tab");
    }
  };
  await page.clock.install();
  await page.goto(urlOf(node));
  for (const text of ["Rooms", "Next"]) {
    await tabTo(text);
    await page.keyboard.press("Enter");
  }
  await tabTo(long);
  await me.join("y");
  await tab.shows("#range", "51 to 52");
  await page.keyboard.press("Enter");
  await tab.shows("td", me.address);
  assert.equal(await focused(), `Members of ${long}`);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 320);

  await page.evaluate(() => {
    Object.defineProperty(document, "hidden", { value: true, configurable: true }); // Playwright keeps pages visible
    const original = fetch;
    globalThis.calls = 0;
    globalThis.fetch = (...parameters) => {
      globalThis.calls++;
      return original(...parameters);
    };
  });
  await (await open(t, node.url)).join(long);
  await page.clock.runFor(30_000);
  assert.equal(await page.evaluate(() => calls), 0);
  await page.evaluate(() => {
    delete document.hidden;
    document.dispatchEvent(new Event("visibilitychange"));
  });
  await tab.shows("#range", "1 to 2 of 2");
});

test("a pattern filters the logs, and a log's pages go back to its first entry", async (t) => {
  const node = await durableNode(t, ["--console"]);
  const me = await open(t, node.url);
  for (const name of ["team.chat", "other"]) {
    const log = await (await me.join(name)).openLog();
    await Promise.all(Array.from({ length: 52 }, (_, i) => log.append([i])));
  }
  const inBoth = await visit(t, node);
  await inBoth(async (tab) => {
    await tab.click("Logs");
    await tab.shows("#range", "1 to 2");
    await tab.enter("filter", "team.#");
    await tab.shows("#range", "1 to 1");
    await tab.click("team.chat");
    await tab.shows("tr:first-child", "[51]");
    await tab.click("Next");
    await tab.shows("#listing", "51 to 52", "[1]", "[0]");
    await tab.click("Previous");
    await tab.shows("tr:last-child", "[2]");
  });
});

test("a growing queue comes first, and its page has its consumers and dead letters", async (t) => {
  const config = loginConfig(t);
  const addressSettings = [{ match: "#", maxDeliveryAttempts: 1, deadLetter: "queue:///failed" }];
  writeFileSync(config, JSON.stringify({ addressSettings }));
  const node = await durableNode(t, ["--console", "--config", config]);
  const me = await open(t, node.url, { warning() {} });
  const inBoth = await visit(t, node);
  await Promise.all(Array.from({ length: 60 }, (_, i) => me.queue(`a.${i}`).send("x".repeat(100 * i))));
  const work = me.queue("work/slow");
  await work.send("invalid\u202e");
  const stuck = new Promise((resolve) => t.after(resolve));
  await work.consume(({ value }) => (value === "job" ? stuck : Promise.reject(new Error("no order"))), { credit: 1 });
  const sending = setInterval(() => work.send("job").catch(() => {}), 50);
  try {
    await inBoth(async (tab) => {
      await tab.click("Queues");
      await tab.shows("tr:first-child[data-mark=growing]", "queue:///work/slow", "growing");
      await tab.shows("tr:nth-child(2)[data-mark=dead-letters]", "queue:///failed");
      await tab.click("queue:///work/slow");
      await tab.shows("#queue", "growing", "Failed1", "Held1");
      await tab.shows("#holders", me.url.split("/").at(-1));
      await tab.shows("#rows tr", "job");
      await tab.click("Dead letters");
      await tab.shows("#rows tr", "no order", "invalid\\u202e");
      await tab.click("Queues");
      await tab.enter("filter", "A.5");
      await tab.shows("#range", "1 to 11 of 11");
      await tab.click("Size");
      await tab.shows("#rows tbody tr:first-child", "queue:///a.59");
      await tab.shows("#range", "of 11");
      await tab.enter("filter", "home/#");
      await tab.shows("#notice", "write home.#");
    });
  } finally {
    clearInterval(sending);
  }
});

test("queues and clients, as an operator looks for them", async (t) => {
  const node = await durableNode(t, ["--console"]);
  const me = await open(t, node.url, { name: "worker", seed: new Uint8Array(32) });
  const inBoth = await visit(t, node);
  const readJobs = async () => (await fetch(urlOf(node, "/api/v1/queues/jobs"))).json();

  await t.test("a queue's page waits for the queue, and shows its messages without taking them", async () => {
    await inBoth(async (tab) => {
      await tab.page.evaluate(() => location.assign("#queue=jobs"));
      for (const id of ["#queue-notice", "#notice"]) await tab.shows(id, "there is no queue");
    });
    await me.queue("jobs").send("scheduled", { delay: 3_600_000 });
    await Promise.all(Array.from({ length: 51 }, (_, i) => me.queue("jobs").send(`job ${i}`)));
    await inBoth(async (tab) => {
      await tab.shows("#queue", "Ready51");
      await tab.shows("#rows");
      await tab.click("Refresh");
      await tab.shows("#listing", "1 to 50", "job 0", "job 49");
      await tab.click("Next");
      await tab.shows("#listing", "51 to 52", "job 50", "scheduled");
      await tab.shows("th", "Due");
    });
    assert.equal((await readJobs()).waiting, 52);
  });

  await t.test("the tail of a queue's name leads to the queue", () =>
    inBoth(async (tab) => {
      await tab.follow("jobs");
      await tab.shows("#tail-notice", "not the queue of that name");
      await tab.click("Stop");
      await tab.click("Show the queue's messages");
      await tab.shows("#rows", "job 0");
    }),
  );

  await t.test("the search finds names as they are written", async () => {
    for (const name of ["with space", "ünï.a", "v1\\.0"]) await me.queue(name).send("x");
    await inBoth(async (tab) => {
      await tab.click("Queues");
      const searches = {
        "with space": "with space",
        ÜNÏ: "ünï.a",
        "v1.0": "v1\\.0",
        "ünï.#": "ünï.a",
        "h%20s": "with space",
      };
      for (const [text, name] of Object.entries(searches)) {
        await tab.enter("filter", text);
        await tab.shows("#listing", "1 to 1 of 1", `queue:///${name}`);
      }
      await tab.click("queue:///with space");
      await tab.shows("#queue", "queue:///with space", "Ready1");
    });
  });

  await t.test("a client is shown and found by its name", async (t) => {
    const unnamed = await open(t, node.url);
    await inBoth(async (tab) => {
      await tab.click("Connections");
      for (const text of ["worker", me.address]) {
        await tab.enter("filter", unnamed.address);
        await tab.shows("#listing", "1 to 1 of 1", "(anonymous)", unnamed.url);
        await tab.enter("filter", text);
        await tab.shows("#listing", "1 to 1 of 1", "worker", me.url);
        assert.doesNotMatch(await tab.text(), /anonymous/);
      }
    });
  });

  await t.test("Back returns to the same page of a list", async () => {
    await Promise.all(Array.from({ length: 50 }, (_, i) => me.queue(`a.${i}`).send("x")));
    await inBoth(async (tab) => {
      await tab.page.evaluate(() => location.assign("#queues&sort=name"));
      await tab.shows("#listing", "queue:///a.0");
      await tab.click("Next");
      await tab.click("queue:///with space");
      await tab.page.evaluate(() => history.back());
      await tab.shows("#listing", "51 to", "queue:///with space");
    });
  });

  await t.test("names keep their words whole, also in large text", async (t) => {
    const subscriber = await me.topic("notifications.international").subscribe(() => {}, { durable: "bookkeeping" });
    await subscriber.close();
    await me.topic("notifications.international").publish("x".repeat(100_000));
    await me.queue("invoices.international").send("x", { delay: 3_600_000 });
    await me.queue("invoices.international").send("x".repeat(100_000));
    const page = await chromium.newPage({ viewport: { width: 1280, height: 720 } });
    t.after(() => page.close());
    await page.goto(urlOf(node, "/console/#queues=international"));
    await new ConsoleTab(page).shows("td", "bookkeeping");
    for (const size of ["16px", "18px", "24px", "32px"]) {
      await page.evaluate((size) => document.documentElement.style.setProperty("font-size", size), size);
      assert.deepEqual(await page.evaluate(brokenWords), [], size);
      assert.ok(await page.$eval("#listing", (list) => list.scrollWidth <= list.clientWidth), size);
    }
  });

  await t.test("a consumer shows how long it has held a message, and not that message's age", async (t) => {
    await delay(Math.max(0, 3000 - (await readJobs()).oldestMs)); // the two must differ
    const stuck = new Promise((resolve) => t.after(resolve));
    const start = Date.now();
    await me.queue("jobs").consume(() => stuck, { credit: 1 });
    await inBoth(async (tab) => {
      await tab.page.evaluate(() => location.assign("#queue=jobs"));
      await tab.shows("#holders", "worker", "Held for");
      await tab.shows("[data-heading='Held for']", " s");
      const text = await tab.page.evaluate(() => document.querySelector("[data-heading='Held for']").textContent);
      assert.ok(1000 * parseInt(text, 10) <= Date.now() - start + 100, text);
    });
  });
});

/** The words of the table, apart from IDs, that stand on two lines. */
function brokenWords() {
  const texts = document.createTreeWalker(document.getElementById("rows"), NodeFilter.SHOW_TEXT);
  const broken = [];
  for (let text = texts.nextNode(); text; text = texts.nextNode()) {
    for (const { 0: word, index } of text.data.matchAll(/\w+/g)) {
      const range = new Range();
      range.setStart(text, index);
      range.setEnd(text, index + word.length);
      if (range.getClientRects().length > 1 && !text.parentElement.matches(".code")) broken.push(word);
    }
  }
  return broken;
}

test("large numbers keep their digits, and other protocols' topics are understood", async (t) => {
  const node = await durableNode(t, ["--console", "--api"]);
  const body = '{"order":1873402291540377613,"price":0.30000000000000000001}';
  const post = (path) => fetch(urlOf(node, `/api/v1/${path}`), { method: "POST", body: Buffer.from(body) });
  await post("logs/orders");
  const inBoth = await visit(t, node);
  await inBoth(async (tab) => {
    await tab.click("Logs");
    await tab.click("orders");
    await tab.shows("td", body);
    await tab.click("Tail");
    await tab.enter("topic", "v1.0/+/lamp");
    await tab.shows("#tail-notice", "write v1\\.0.*.lamp");
    await tab.enter("topic", "/topic/news");
    await tab.shows("#tail-state", "Following news");
  });
  await post("topics/news");
  await inBoth((tab) => tab.shows("#messages td", body));
});

test("the demo page's folder does not serve the console without --console", async (t) => {
  const node = await startNode(await freePort());
  t.after(() => node.stop());
  for (const path of ["/console/", "/.console/"]) assert.equal((await fetch(urlOf(node, path))).status, 404);
});

// Drives Chromium without Playwright. That watches each WebSocket frame but no data channel, which favours the latter.
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { launchOptions } from "../../web/test/real/chromium.mjs";

/** @typedef {(method: string, params?: object, sessionId?: string) => Promise<any>} Send */

const flags = [
  "--headless",
  "--remote-debugging-pipe",
  "--disable-background-timer-throttling",
  "--disable-renderer-backgrounding",
  "--disable-backgrounding-occluded-windows",
  "--disable-extensions",
  "--disable-default-apps",
  "--disable-component-extensions-with-background-pages",
];
const untilLoaded = 'document.readyState === "complete" || new Promise((done) => (onload = () => done()))';

/**
 * Speaks the DevTools protocol.
 * @param {import("node:child_process").ChildProcess} child @returns {Send}
 */
function devtoolsOf(child) {
  const answers = new EventEmitter().setMaxListeners(0);
  let rest = "";
  child.stdio[4].setEncoding("utf8").on("data", (data) => {
    const texts = (rest + data).split("\0");
    rest = texts.pop();
    for (const message of texts.map((text) => JSON.parse(text))) answers.emit(`${message.id}`, message);
  });
  child.on("exit", (code) => code !== 0 && answers.emit("error", new Error("Chromium has crashed")));
  let id = 0;
  async function send(method, params, sessionId) {
    child.stdio[3].write(`${JSON.stringify({ id: ++id, method, params, sessionId })}\0`);
    const [{ result, error }] = await once(answers, `${id}`);
    if (error) throw new Error(`${method}: ${error.message}`);
    return result;
  }
  return send;
}

export function startBrowser() {
  const { executablePath, chromiumSandbox, args } = launchOptions([], []);
  const profile = mkdtempSync(join(tmpdir(), "bench-browser-"));
  // Chromium reads only the last --disable-features.
  const features = `${args.at(-1)},SpareRendererForSitePerProcess`;
  const all = [...args, ...flags, features, `--user-data-dir=${profile}`, ...(chromiumSandbox ? [] : ["--no-sandbox"])];
  const child = spawn(executablePath, [...all, "about:blank"], {
    stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"],
  });
  const send = devtoolsOf(child);
  return {
    send,
    /** Opens a tab, and waits until it has loaded. @param {string} url */
    async open(url) {
      const { targetId } = await send("Target.createTarget", { url: "about:blank", newWindow: true });
      const { sessionId } = await send("Target.attachToTarget", { targetId, flatten: true });
      await send("Page.navigate", { url }, sessionId);
      /** @param {string} expression */
      async function evaluate(expression) {
        const params = { expression, awaitPromise: true, returnByValue: true };
        const { result, exceptionDetails } = await send("Runtime.evaluate", params, sessionId);
        if (exceptionDetails) throw new Error(result.description);
        return result.value;
      }
      await evaluate(untilLoaded);
      return { evaluate, close: () => send("Target.closeTarget", { targetId }) };
    },
    async close() {
      await Promise.all([once(child, "exit"), send("Browser.close")]);
      rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

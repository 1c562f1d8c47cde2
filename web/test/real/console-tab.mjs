import assert from "node:assert/strict";
import { poll } from "./poll.mjs";

/** The console in a tab. It uses only what the drivers of Chromium and Firefox both have. */
export class ConsoleTab {
  /** @param {Pick<import("playwright-core").Page, "evaluate">} page */
  constructor(page) {
    this.page = page;
  }

  /** Collects uncaught errors and violations of the page's policy from now on. */
  watch() {
    return this.page.evaluate(() => {
      globalThis.faults = [];
      for (const type of ["error", "unhandledrejection", "securitypolicyviolation"]) {
        addEventListener(type, (event) => faults.push(`${type}: ${event.message ?? event.reason ?? event.blockedURI}`));
      }
    });
  }

  /** All text of the page, also what is hidden. */
  text() {
    return this.page.evaluate(() => document.body.textContent);
  }

  /** The page's URLs, fields and storage, as one text. */
  traces() {
    return this.page.evaluate(async () => {
      const resultOf = (request) =>
        new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
      const all = [
        location.href,
        history.state,
        performance.getEntries(),
        document.cookie,
        localStorage,
        sessionStorage,
      ];
      for (const input of document.querySelectorAll("input")) all.push(input.value);
      for (const { name } of await indexedDB.databases()) {
        const database = await resultOf(indexedDB.open(name));
        for (const table of database.objectStoreNames) {
          const store = database.transaction(table).objectStore(table);
          all.push(await resultOf(store.getAllKeys()), await resultOf(store.getAll()));
        }
        database.close();
      }
      return JSON.stringify(all);
    });
  }

  /** Waits until a visible element has all these texts. @param {string} selector @param {string[]} texts */
  async shows(selector, ...texts) {
    const check = async ({ selector, texts }) =>
      [...document.querySelectorAll(selector)].some(
        (element) => element.checkVisibility() && texts.every((text) => element.textContent.includes(text)),
      );
    await poll(this.page, check, { selector, texts }).catch(async (error) => {
      assert.fail(`${error.message}\n${await this.text()}`);
    });
  }

  /** Clicks a link or button. @param {string} text */
  async click(text) {
    await this.shows("a, button", text);
    await this.page.evaluate(async (text) => {
      const element = [...document.querySelectorAll("a, button")].find(({ textContent }) => textContent === text);
      const navigates = element.href && element.href !== location.href;
      element.click();
      if (navigates) await new Promise((resolve) => addEventListener("hashchange", resolve, { once: true }));
    }, text);
  }

  /** Fills in a field and submits its form. @param {string} id @param {string} value */
  async enter(id, value) {
    await this.shows(`#${id}`);
    const submit = ({ id, value }) => {
      const input = document.getElementById(id);
      input.value = value;
      input.form.requestSubmit();
    };
    await this.page.evaluate(submit, { id, value });
  }

  /** @param {string} topic */
  async follow(topic) {
    await this.click("Tail");
    await this.enter("topic", topic);
    await this.shows("#tail-state", `Following ${topic}`);
  }
}

// The console: a page that shows what a node is doing. This file has the login and the navigation.
import { byId, complain, setText } from "../page/elements.ts";
import type { Connections, Queues } from "./answers.ts";
import { Listing } from "./listing.ts";
import { poll } from "./poll.ts";
import { QueueDetails } from "./queue-details.ts";
import { Session } from "./session.ts";
import { Tail } from "./tail.ts";
import { Trend } from "./trend.ts";
import { views } from "./views.ts";

const tokenInput = byId<HTMLInputElement>("token");
const topicInput = byId<HTMLInputElement>("topic");
const connections = new Trend("connections", "--direct");
const backlog = new Trend("queues", "--relay");
const tail = new Tail();
let session: Session | undefined;
let listing: Listing | undefined;
let queue: QueueDetails | undefined;

function startSession(token: string): void {
  endSession();
  session = new Session(token, {
    answered: showAnswer,
    unauthorized: (text) => askForToken(token && `The node refused the token: ${text}`),
  });
  showState("waiting", "Connecting…", "");
  showLogin(token === "");
  showView();
  pollTrends(session);
}

/** Forgets the token and everything that was read with it. */
function endSession(): void {
  session?.end();
  session = undefined;
  listing?.close();
  queue?.close();
  queue = undefined;
  tail.clear();
  connections.clear("Loading…");
  backlog.clear("Loading…");
}

function askForToken(problem: string): void {
  endSession();
  showState("bad", "Not logged in", problem);
  showLogin(true);
  byId("main").hidden = true;
  byId("locked").hidden = false;
  tokenInput.focus();
}

function showLogin(offered: boolean): void {
  byId("login").hidden = !offered;
  byId("logout").hidden = offered;
}

function showAnswer(problem: string): void {
  byId("main").classList.toggle("stale", problem !== "");
  if (problem) {
    showState("waiting", "Reconnecting…", problem);
    return;
  }
  showState("live", "Connected", "");
  const wasLocked = !byId("locked").hidden;
  byId("main").hidden = false;
  byId("locked").hidden = true;
  if (wasLocked) byId("views").querySelector<HTMLElement>(".main")?.focus();
}

function showState(state: "live" | "waiting" | "bad", text: string, problem: string): void {
  byId("server").dataset.state = state;
  setText(byId("server"), text);
  if (byId("trouble").textContent !== problem) complain(problem); // a screen reader would repeat it
}

/** Opens the view that the URL's fragment names, such as #rooms, #members=lobby or #queues&sort=bytes. */
function showView(): void {
  if (!session) return;
  const place = new URLSearchParams(location.hash.slice(1));
  const [first] = place;
  const known = first && (first[0] === "tail" || views.has(first[0]));
  const [name, subject] = known ? first : ["connections", ""];
  const view = views.get(name);
  const focusInTable = byId("rows").contains(document.activeElement);
  listing?.close();
  listing = view && new Listing(session, name, subject, place.get("sort") ?? "");
  const queueName = view?.sibling && subject;
  if (queue?.name !== queueName) {
    queue?.close();
    queue = queueName ? new QueueDetails(session, queueName) : undefined;
  }
  byId("queue").hidden = !queue;
  byId("listing").hidden = !view;
  byId("tail").hidden = name !== "tail";
  for (const link of byId("views").querySelectorAll("a")) {
    const current = link.hash === `#${view?.parent ?? name}`;
    link.classList.toggle("main", current);
    link.setAttribute("aria-current", String(current));
  }
  if (focusInTable) byId(queue ? "queue-title" : "title").focus();
}

function pollTrends(session: Session): void {
  void poll(session.signal, {
    read: () => session.get<Connections>("connections", { limit: 1 }),
    show: ({ total, complete }) => connections.add(total, complete),
    failed: () => connections.showUnknown(),
    refused: (text) => connections.clear(text),
  });
  void poll(session.signal, {
    read: () => session.get<Queues>("queues", { limit: 1 }),
    show: ({ waiting, warning }) => (warning ? backlog.clear(warning) : backlog.add(waiting)),
    failed: () => backlog.showUnknown(),
    refused: (text) => backlog.clear(text),
  });
}

byId("login").onsubmit = (event) => {
  event.preventDefault();
  const token = tokenInput.value.replaceAll(/^\s*Bearer\s|\s/gi, "");
  // `fetch` rejects other characters in a header as if the network had failed.
  if (!/^[!-~]+$/.test(token)) {
    tokenInput.setCustomValidity("A token has only ASCII letters, digits and punctuation.");
    tokenInput.reportValidity();
    return;
  }
  tokenInput.value = "";
  startSession(token);
  byId("views").querySelector<HTMLElement>(".main")?.focus();
};
tokenInput.oninput = () => tokenInput.setCustomValidity("");
byId("logout").onclick = () => {
  history.replaceState(null, "", location.pathname);
  topicInput.value = "";
  startSession("");
  tokenInput.focus();
};
byId("follow").onsubmit = (event) => {
  event.preventDefault();
  if (session) void tail.follow(topicInput.value.trim(), session);
};
byId("stop").onclick = () => tail.stop();
addEventListener("hashchange", showView);
// The browser's back button can restore a page with its memory, which must not bring the token back.
addEventListener("pagehide", endSession);
addEventListener("pageshow", ({ persisted }) => {
  if (persisted) startSession("");
});
startSession("");

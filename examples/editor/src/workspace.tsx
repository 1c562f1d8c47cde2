import { useRoom, useRoomEvent, useRuntime } from "hyroute/react";
import { useYjs } from "hyroute/yjs/react";
import { useEffect, useState } from "react";
import type { Doc } from "yjs";
import { type Cached, clearCached, note, notesOf } from "./cache";
import { colorOf, Editor, Preview } from "./editor";
import { Files } from "./files";
import { fetchToken } from "./token";

interface Props {
  /** The user's copy of the document. */
  copy: Cached;
  /** What to show until the editor has the document. */
  preview: Doc | undefined;
  logOut: () => void;
}

export default function Workspace({ copy: { user, name, cache, loaded, found, keeps }, preview, logOut }: Props) {
  const [denied, setDenied] = useState(false);
  const token = (): Promise<string> => fetchToken(user, setDenied);

  const connection = useRuntime(import.meta.env.VITE_NODE, { token });
  const { runtime } = connection;
  // With the option `cache`, a visit downloads only what has changed.
  const { provider, synced, saved, ...shared } = useYjs(runtime, `editor.${name}`, { doc: cache.doc, cache });
  // The document has a room of its own. This one is for the member list, files and notifications.
  const { room, members, others, ...presence } = useRoom(runtime, `editor.${name}`);

  const errors = [shared.error, connection.error, presence.error];
  const revoked = denied || errors.some((error) => error?.reason === "token-refused" || error?.reason === "forbidden");
  const deleted = shared.error?.reason === "log-deleted";
  // The status line shows that the node is away.
  const error = errors.find((error) => error && error.code !== "no-message-node");
  const problem = revoked ? "Your login was revoked." : deleted ? "This document was deleted." : error?.message;

  useEffect(() => {
    if (deleted) clearCached(user, name);
  }, [user, name, deleted]);
  // Until the node has answered, what it said last time counts. Before its first answer, nobody may type.
  const last = notesOf(user)[name];
  const readOnly = synced ? shared.readOnly : shared.readOnly || last?.readOnly;
  // Loading the cache is a change too. It is an edit only for a user who may write, or could when it was made.
  const unsaved = shared.hasUnsyncedChanges && !deleted && (readOnly === false || !!last?.unsaved);
  useEffect(() => {
    if (loaded && provider) note(user, name, { unsaved, readOnly });
  }, [user, name, loaded, provider, unsaved, readOnly]);

  function leave(): void {
    const names = Object.entries(notesOf(user)).flatMap(([name, { unsaved }]) => (unsaved ? [name] : []));
    if (names.length > 0 && !confirm(`Edits to ${names.join(", ")} may not be saved. Log out and drop them?`)) return;
    logOut();
  }

  // Without a copy in the cache, the editor is empty until it has synced. A preview is better than that.
  const [opened, setOpened] = useState(false);
  if (!opened && provider && (synced || found || (loaded && !preview))) setOpened(true);

  const [notice, setNotice] = useState("");
  useRoomEvent(room, "message", ({ user, value }) => setNotice(`${user}: ${value}`));

  function status(): string {
    if (deleted) return "Deleted";
    if (revoked) return "No access";
    if (readOnly) return unsaved ? "Read only, with edits that nobody else has" : "Read only";
    if (connection.status === "connected") return !synced ? "Loading…" : saved ? "Saved" : "Saving…";
    if (readOnly === undefined) return "Offline, not loaded yet";
    if (!unsaved) return "Offline";
    return keeps ? "Offline, kept in this browser" : "Offline, not kept: leave this tab open";
  }

  return (
    <main>
      <header>
        <h1>{name}</h1>
        <p role="status">{status()}</p>
        <ul aria-label="Members">
          {[...new Set(members.map(({ user = "" }) => user))].map((user) => (
            <li key={user} style={{ background: colorOf(user) }}>
              {user}
            </li>
          ))}
        </ul>
        <button type="button" onClick={leave}>
          Log out
        </button>
      </header>
      {problem && <p role="alert">{problem}</p>}
      {notice && (
        <p role="alert" className="notice">
          {notice}
          <button type="button" onClick={() => setNotice("")}>
            Dismiss
          </button>
        </p>
      )}
      {!deleted && opened && provider && (
        <Editor provider={provider} user={user} locked={readOnly !== false || revoked} />
      )}
      {!deleted && !opened && preview && <Preview doc={preview} />}
      {runtime && <Files runtime={runtime} others={others} />}
    </main>
  );
}

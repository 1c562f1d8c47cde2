// The page of react.test.mjs. The example: modules are the code blocks of the docs.
import Chat from "example:chat";
import Files from "example:files";
import History from "example:history";
import Scoreboard from "example:scoreboard";
import Votes from "example:votes";
import { useRoom, useRoomEvent, useRuntime, useTopic } from "hyroute/react";
import { useYjs } from "hyroute/yjs/react";
import { StrictMode, useEffect, useState, version } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";

const seen = { sockets: [], messages: [], staleRenders: 0 };

class CountedSocket extends WebSocket {
  constructor(...args) {
    super(...args);
    seen.sockets.push(this);
  }
}

function Probe({ url, options, name, state, label }) {
  const connection = useRuntime(url, { ...options, iceServers: [], warning: () => {}, WebSocket: CountedSocket });
  const membership = useRoom(connection.runtime, name, { state });
  useRoomEvent(membership.room, "message", ({ value }) => seen.messages.push(`${label} ${value}`));
  if (membership.room && membership.room.name !== name) seen.staleRenders++;
  const codes = [connection.error?.code, membership.error?.code];
  return <p>{[connection.status, membership.status, membership.members.length, ...codes].join(" ").trim()}</p>;
}

function Restless({ url, name, padding = "" }) {
  const { runtime } = useRuntime(url);
  const { status, members } = useRoom(runtime, name, { state: { render: ++globalThis.renders, padding } });
  return <p>{`${status} ${members.length}`}</p>;
}

function Hosted({ url, name }) {
  const { complete, host } = useRoom(useRuntime(url).runtime, name, { state: "page" });
  return <p>{`complete=${complete} host=${host?.state}`}</p>;
}

function Current({ url, options, name }) {
  const { value, status, error } = useTopic(useRuntime(url, options).runtime, name);
  if (value && (!value.startsWith(name) || options.token === globalThis.stranger)) seen.staleRenders++;
  return <p>{`${status} ${value} ${error?.reason}`}</p>;
}

function Editor({ url, name, options }) {
  const { runtime } = useRuntime(url, options);
  const { doc, provider, status, synced, hasUnsyncedChanges } = useYjs(runtime, name);
  Object.assign(globalThis, { doc, provider });
  return <p>{`${name} ${status} synced=${synced} unsynced=${hasUnsyncedChanges}`}</p>;
}

function StoredEditor({ url, name }) {
  const { doc, synced, saved } = useYjs(useRuntime(url).runtime, name, { store: true });
  globalThis.doc = doc;
  return <p>{synced ? `"${doc.getText()}" saved=${saved}` : "loading"}</p>;
}

// Connects and disconnects as Lexical's CollaborationPlugin does.
function Binding({ provider }) {
  const [heard, setHeard] = useState(false);
  useEffect(() => {
    const off = provider.on("sync", setHeard);
    provider.connect();
    return () => {
      provider.disconnect();
      off();
    };
  }, [provider]);
  return <p>{`editor sync=${heard}`}</p>;
}

// The plugin's outer component disconnects too, and renders the inner one only later.
function Plugin({ provider }) {
  const [bound, setBound] = useState(false);
  useEffect(() => {
    setBound(true);
    return () => void provider.disconnect();
  }, [provider]);
  return bound && <Binding provider={provider} />;
}

function LateEditor({ url, name }) {
  const { provider, synced } = useYjs(useRuntime(url).runtime, name, { store: true });
  return synced ? <Plugin provider={provider} /> : <p>loading</p>;
}

function SwitchingEditor({ url, name, connect }) {
  const { runtime } = useRuntime(url);
  const { doc, synced, saved, hasUnsyncedChanges, error } = useYjs(runtime, name, { store: true, connect });
  globalThis.doc = doc;
  return (
    <p>
      {[
        name,
        `"${doc.getText()}"`,
        `saved=${saved}`,
        `unsynced=${hasUnsyncedChanges}`,
        error?.reason ?? "ok",
        synced,
      ].join(" ")}
    </p>
  );
}

function Examples({ url, name, to }) {
  const { runtime } = useRuntime(url, { name });
  const { room } = useRoom(runtime, "history");
  const [received, setReceived] = useState("");
  return (
    <>
      <Chat name={name} />
      <Files runtime={runtime} to={to} onFile={async (file) => setReceived(`${file.name}: ${await file.text()}`)} />
      <Votes runtime={runtime} />
      <History room={room} />
      <Scoreboard runtime={runtime} />
      <p>{received}</p>
    </>
  );
}

const root = createRoot(document.body.appendChild(document.createElement("main")));

globalThis.reactVersion = version;
globalThis.seen = seen;
globalThis.renders = 0;
globalThis.render = (component, { key, ...props } = {}) => {
  const Component = { Probe, Current, Restless, Hosted, Editor, StoredEditor, LateEditor, SwitchingEditor, Examples }[
    component
  ];
  flushSync(() => root.render(<StrictMode>{Component && <Component key={key} {...props} />}</StrictMode>));
};

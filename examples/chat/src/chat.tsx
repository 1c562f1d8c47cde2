import { useRoom, useRoomLog, useRuntime } from "hyroute/react";
import { useMemo, useState } from "react";
import { Avatar } from "./avatar";
import { Composer } from "./composer";
import { History } from "./history";
import { LineView } from "./line";
import { type App, type Line, linesOf } from "./lines";
import { usePending } from "./pending";

const names = new Intl.ListFormat("en");

export function Chat({ user, channel, logOut }: { user: string; channel: string; logOut: () => void }) {
  const [moderator, setModerator] = useState(false);
  async function token(): Promise<string> {
    const response = await fetch(`/token?${new URLSearchParams({ user })}`, { method: "POST" });
    if (!response.ok) throw new Error(await response.text());
    const login = await response.json();
    setModerator(login.moderator); // only for the buttons: the node checks the token
    return login.token;
  }

  const [typing, setTyping] = useState(false);
  const connection = useRuntime<App>(import.meta.env.VITE_NODE, { token, keep: true });
  const { room, members, ...presence } = useRoom(connection.runtime, `chat.${channel}`, { state: { typing } });
  const log = useRoomLog(room);
  const lines = useMemo(() => linesOf(log.entries), [log.entries]);

  // Each tab is a member, so a user may be listed several times.
  const usersOf = (some: typeof members): string[] => [...new Set(some.flatMap((member) => member.user ?? []))].sort();
  const online = usersOf(members);
  const typists = usersOf(members.filter((member) => member.state?.typing && member.user !== user));

  const [refusal, setRefusal] = useState<Error>();
  const { pending, track } = usePending(connection.runtime?.restored, `chat.${channel}`, setRefusal);
  function attempt(action: Promise<unknown>): Promise<boolean> {
    setRefusal(undefined);
    const fail = (error: Error): boolean => {
      setRefusal(error);
      return false;
    };
    return action.then(() => true, fail);
  }
  // An edit has the line's text too. The line goes first, so that nobody sees an earlier text again.
  const remove = (line: Line) => attempt(Promise.all([line.id, ...line.edits].map(log.erase)));

  // The status shows that the node is away.
  const errors = [refusal, log.error, presence.error, connection.error];
  const problem = errors.find((error) => error && !("code" in error && error.code === "no-message-node"));
  const connected = presence.status === "joined" && connection.status === "connected";

  return (
    <div className="chat">
      <header>
        <h1># {channel}</h1>
        <p role="status" className={connected ? "connected" : ""}>
          {connected ? "Connected" : room ? "Reconnecting…" : "Connecting…"}
        </p>
        <span>{moderator ? `${user} (moderator)` : user}</span>
        <button type="button" onClick={logOut}>
          Log out
        </button>
      </header>
      <main>
        <History log={log} onError={setRefusal}>
          {lines.map((line, i) => (
            <LineView
              key={line.id}
              line={line}
              previous={lines[i - 1]}
              edit={line.user === user ? (text) => attempt(log.append({ text, edits: line.id })) : undefined}
              remove={line.user === user || moderator ? () => remove(line) : undefined}
            />
          ))}
          {pending.map(({ key, text }) => (
            <li key={key} className="pending">
              <span>{text}</span> <small>(sending…)</small>
            </li>
          ))}
        </History>
        {problem && <p role="alert">{problem.message}</p>}
        <p className="typing">
          {typists.length > 0 && `${names.format(typists)} ${typists.length > 1 ? "are" : "is"} typing…`}
        </p>
        <Composer disabled={!room} send={(text) => attempt(track(text, log.append({ text })))} onTyping={setTyping} />
      </main>
      <aside>
        <h2>Online · {online.length}</h2>
        <ul aria-label="Online">
          {online.map((name) => (
            <li key={name}>
              <Avatar user={name} />
              <span className="name">{name}</span>
            </li>
          ))}
        </ul>
      </aside>
    </div>
  );
}

import { escapeName } from "hyroute";
import { useRoom, useRoomLog, useRuntime } from "hyroute/react";
import { useMemo, useState } from "react";
import { fetchToken, setMuted } from "./backend";
import { Conversation } from "./conversation";
import { type App, linesOf, partnerOf } from "./lines";
import { Badges, People, personOf } from "./people";
import { useUnread } from "./unread";

const names = new Intl.ListFormat("en");
const inboxOf = (user: string) => `inbox.${escapeName(user)}` as const;

export function Chat({ name, channel, logOut }: { name: string; channel: string; logOut: () => void }) {
  const user = name.toLowerCase();
  const [typing, setTyping] = useState(false);
  const connection = useRuntime<App>(import.meta.env.VITE_NODE, { token: () => fetchToken(name), keep: true });
  const { runtime } = connection;
  const membership = useRoom(runtime, `chat.${channel}`, { state: { typing } });
  const log = useRoomLog(membership);
  const ownInbox = useRoom(runtime, inboxOf(user));
  const inbox = useRoomLog(ownInbox);

  // The user whose direct messages are shown in place of the channel.
  const [partner, setPartner] = useState<string>();
  const open = (other: string) => setPartner(other === user ? undefined : other);
  const unread = useUnread(user, inbox.entries, partner);
  const lines = useMemo(
    () => linesOf(partner ? inbox.entries.filter((entry) => partnerOf(entry, user) === partner) : log.entries),
    [partner, user, inbox.entries, log.entries],
  );

  // Each tab is a member, so a user may be among them several times.
  const { members } = membership;
  const person = (id: string) => personOf(id, members);
  const peopleOf = (users: (string | undefined)[]) => [...new Set(users.flatMap((id) => id || []))].sort().map(person);
  const typists = peopleOf(members.map((member) => (member.state?.typing && member.user !== user ? member.user : "")));
  const [me, other] = [person(user), partner ? person(partner) : undefined];

  const [refusal, setRefusal] = useState<Error>();
  function attempt(action: Promise<unknown>): void {
    setRefusal(undefined);
    action.catch(setRefusal);
  }
  // The line goes to the other's inbox, and a copy to one's own.
  function sendDirect(to: string, text: string): Promise<string> {
    attempt(runtime!.append(inboxOf(to), { text }));
    return inbox.append({ text, to });
  }
  function leave(): void {
    const unsent = log.pending.length + inbox.pending.length > 0;
    if (!unsent || confirm("Your last changes have not been sent. Log out and lose them?")) logOut();
  }

  // The status shows that the node is away.
  const errors = [refusal, log.error, inbox.error, membership.error, ownInbox.error, connection.error];
  const problem = errors.find((error) => error && !("code" in error && error.code === "no-message-node"));
  const connected = membership.status === "joined" && connection.status === "connected";
  const common = { lines, me, person, open, problem, onError: setRefusal, ready: !!runtime };

  return (
    <div className="chat">
      <header>
        <h1>{other ? `@ ${other.name}` : `# ${channel}`}</h1>
        <p role="status" className={connected ? "connected" : ""}>
          {connected ? "Connected" : membership.room ? "Reconnecting…" : "Connecting…"}
        </p>
        <span className="me">
          {name} <Badges person={me} />
        </span>
        <button type="button" onClick={leave}>
          Log out
        </button>
      </header>
      {other ? (
        <Conversation
          key={other.user}
          {...common}
          log={inbox}
          pending={inbox.pending.filter(({ value }) => value?.to === other.user)}
          send={(text) => sendDirect(other.user, text)}
        >
          <nav>
            <button type="button" onClick={() => setPartner(undefined)}>
              Back to # {channel}
            </button>
            {me.moderator && other.online && !other.moderator && (
              <button type="button" onClick={() => attempt(setMuted(name, other.user, !other.muted))}>
                {other.muted ? "Unmute" : "Mute"}
              </button>
            )}
          </nav>
        </Conversation>
      ) : (
        <Conversation
          {...common}
          log={log}
          pending={log.pending}
          send={(text) => log.append({ text })}
          editable
          onTyping={setTyping}
          note={
            typists.length > 0 &&
            `${names.format(typists.map(({ name }) => name))} ${typists.length > 1 ? "are" : "is"} typing…`
          }
        />
      )}
      <aside>
        <People title="Online" people={peopleOf(members.map((member) => member.user))} open={open} />
        <People
          title="Direct messages"
          people={peopleOf(inbox.entries.map((entry) => partnerOf(entry, user)))}
          unread={unread}
          open={open}
        />
      </aside>
    </div>
  );
}

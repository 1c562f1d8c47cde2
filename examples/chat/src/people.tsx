import type { Member } from "hyroute";
import { Avatar } from "./avatar";

export interface Person {
  user: string;
  name: string;
  online: boolean;
  moderator: boolean;
  muted: boolean;
}

// A log's entries have only the user's ID, so this keeps the names of those who have left.
const lastSeen = new Map<string, Member["info"]>();

/** The name and the role are the token's `info`, which no page can forge. */
export function personOf(user: string, members: readonly Member[]): Person {
  const member = members.find((member) => member.user === user);
  if (member) lastSeen.set(user, member.info);
  const { name = user, role } = lastSeen.get(user) ?? {};
  return { user, name: String(name), online: !!member, moderator: role === "moderator", muted: !!member?.readOnly };
}

export function Badges({ person }: { person: Person }) {
  return (
    <>
      {person.moderator && <small className="badge">moderator</small>}
      {person.muted && <small className="badge">muted</small>}
    </>
  );
}

interface Props {
  title: string;
  people: Person[];
  unread?: (user: string) => boolean;
  open: (user: string) => void;
}

export function People({ title, people, unread, open }: Props) {
  if (people.length === 0) return null;
  return (
    <>
      <h2>
        {title} · {people.length}
      </h2>
      <ul aria-label={title}>
        {people.map((person) => (
          <li key={person.user}>
            <button type="button" className="plain" onClick={() => open(person.user)}>
              <Avatar user={person.user} />
              <span className="name">{person.name}</span>
              <Badges person={person} />
              {unread?.(person.user) && <small className="badge unread">new</small>}
            </button>
          </li>
        ))}
      </ul>
    </>
  );
}

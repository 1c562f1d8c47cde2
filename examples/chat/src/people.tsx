import type { Member } from "hyroute";
import { Avatar } from "./avatar";

export interface Person {
  user: string;
  name: string;
  online: boolean;
  moderator: boolean;
  muted: boolean;
}

/** The name and the role are the token's `info`, which no page can forge. Of a user who is away, only the ID is known. */
export function personOf(user: string, members: readonly Member[]): Person {
  const member = members.find((member) => member.user === user);
  const { name = user, role } = member?.info ?? {};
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

import type { PendingChange, RoomLogView } from "hyroute/react";
import { type ReactNode, useState } from "react";
import { Composer } from "./composer";
import { History } from "./history";
import { LineView } from "./line";
import type { Entry, Line } from "./lines";
import type { Person } from "./people";

interface Props {
  log: RoomLogView<Entry>;
  lines: Line[];
  pending: readonly PendingChange<Entry>[];
  me: Person;
  person: (user: string) => Person;
  open: (user: string) => void;
  ready: boolean;
  send: (text: string) => Promise<unknown>;
  editable?: boolean;
  onTyping?: (typing: boolean) => void;
  note?: ReactNode;
  problem: Error | undefined;
  onError: (error: Error) => void;
  children?: ReactNode;
}

// `log.failed` has the error.
const ignore = (): void => {};

/** The lines of a channel or of two users, with the changes that are pending or have failed. */
export function Conversation({ log, lines, pending, me, editable, ...props }: Props) {
  const [sent, setSent] = useState(0);
  const editsOf = (line: Line) => pending.filter(({ value }) => value?.edits === line.id);
  const isErasing = (line: Line) => pending.some(({ type, id }) => type === "erase" && id === line.id);
  const isShown = (id: string | undefined) => lines.some((line) => line.id === id);

  const edit = (line: Line, text: string) => log.append({ text, edits: line.id }).catch(ignore);
  // An edit has the line's text too. The line goes first, so that nobody sees an earlier text again.
  function remove(line: Line): void {
    for (const id of [line.id, ...line.edits, ...editsOf(line).flatMap(({ id }) => id ?? [])])
      log.erase(id).catch(ignore);
  }
  function send(text: string): Promise<unknown> {
    setSent(sent + 1);
    return props.send(text);
  }

  return (
    <main>
      {props.children}
      <History log={log} empty={lines.length + pending.length === 0} sent={sent} onError={props.onError}>
        {lines.map((line, i) => (
          <LineView
            key={line.id}
            line={line}
            previous={lines[i - 1]}
            author={props.person(line.user)}
            open={() => props.open(line.user)}
            newText={editsOf(line).at(-1)?.value?.text}
            erasing={isErasing(line)}
            edit={editable && line.user === me.user && !me.muted ? (text) => edit(line, text) : undefined}
            remove={editable && (line.user === me.user || me.moderator) && !me.muted ? () => remove(line) : undefined}
          />
        ))}
        {pending.map(
          ({ key, value }) =>
            value &&
            !isShown(value.edits) && (
              <li key={key} className="pending">
                <span>{value.text}</span> <small>{value.edits ? "(editing an earlier line…)" : "(sending…)"}</small>
              </li>
            ),
        )}
        {log.status === "loading" && pending.some(({ type }) => type === "erase") && (
          <li className="pending">
            <small>(deleting an earlier line…)</small>
          </li>
        )}
      </History>
      {log.failed.map(({ key, value, error }) => (
        <p key={key} role="alert">
          {value ? `Sending “${value.text}”` : "A deletion"} has failed: {error.message}
        </p>
      ))}
      {props.problem && <p role="alert">{props.problem.message}</p>}
      <p className="note">{me.muted ? "A moderator has muted you." : props.note}</p>
      <Composer disabled={!props.ready || me.muted} send={send} onTyping={props.onTyping} />
    </main>
  );
}

import { useState } from "react";
import { Avatar } from "./avatar";
import type { Line } from "./lines";
import { Badges, type Person } from "./people";

interface Props {
  line: Line;
  previous: Line | undefined;
  author: Person;
  open: () => void;
  /** Of a pending edit. */
  newText: string | undefined;
  erasing: boolean;
  edit: ((text: string) => unknown) | undefined;
  remove: (() => unknown) | undefined;
}

const groupTime = 5 * 60_000;
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
const focus = (input: HTMLInputElement | null): void => input?.focus();

export function LineView({ line, previous, author, open, newText, erasing, edit, remove }: Props) {
  const [editing, setEditing] = useState(false);
  const shown = newText ?? line.text;
  const mark = erasing ? "(deleting…)" : newText ? "(editing…)" : line.edits.length > 0 && "(edited)";
  const beginsGroup = previous?.user !== line.user || line.time - previous.time > groupTime;
  const date = new Date(line.time);
  const isToday = date.toDateString() === new Date().toDateString();

  function save(form: FormData): void {
    const text = String(form.get("text")).trim();
    if (text && text !== shown) edit?.(text);
    setEditing(false);
  }

  return (
    // A tap focuses the line, which shows its buttons.
    <li className={beginsGroup ? "first" : ""} tabIndex={-1}>
      {beginsGroup && <Avatar user={line.user} />}
      {beginsGroup && (
        <p className="author">
          <button type="button" className="plain" onClick={open}>
            {author.name}
          </button>
          <Badges person={author} />
          <time dateTime={date.toISOString()}>{(isToday ? clock : calendar).format(date)}</time>
        </p>
      )}
      {editing ? (
        <form action={save}>
          <input
            name="text"
            aria-label="New text"
            defaultValue={shown}
            maxLength={2000}
            ref={focus}
            onKeyDown={({ key }) => key === "Escape" && setEditing(false)}
          />
          <button type="submit">Save</button>
        </form>
      ) : (
        <p className={erasing ? "erasing" : ""}>
          <span className="text">{shown}</span> {mark && <small>{mark}</small>}
        </p>
      )}
      {!editing && !erasing && remove && (
        <span className="actions">
          {edit && (
            <button type="button" onClick={() => setEditing(true)}>
              Edit
            </button>
          )}
          <button type="button" onClick={() => confirm("Delete this message for everyone?") && remove()}>
            Delete
          </button>
        </span>
      )}
    </li>
  );
}

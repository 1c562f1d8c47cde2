import type { Member, Room } from "../src/index.ts";
import { make, setText } from "./elements.ts";
import { personOf, tint } from "./profile.ts";

/** A position as fractions of a section, so that it points at the same thing on screens of any size. */
interface Position {
  section: string;
  x: number;
  y: number;
}

export const cursorKey = "cursor";

const touchLinger = 1500;

/** Shares this page's pointer with the room, and draws those of the other members. */
export function shareCursors(room: Room): void {
  const sections = [...document.querySelectorAll("section")];
  publish(room);

  const cursors = new Map<string, HTMLElement>();
  const remove = ({ id }: Member): void => {
    cursors.get(id)?.remove();
    cursors.delete(id);
  };
  room.on("leave", remove);
  room.on("message", ({ latest, member, value }) => {
    if (latest !== cursorKey) return;
    const position = value as Position | null;
    const section = sections.find(({ id }) => id === position?.section);
    if (!position || !section) return remove(member);
    const cursor = cursors.get(member.id) ?? newCursor(member);
    cursors.set(member.id, cursor);
    setText(cursor.firstElementChild as HTMLElement, personOf(member).name);
    cursor.style.left = percent(position.x);
    cursor.style.top = percent(position.y);
    if (cursor.parentElement !== section) section.append(cursor);
  });
}

function publish(room: Room): void {
  let hiding: ReturnType<typeof setTimeout> | undefined;
  const send = (position: Position | null): void => {
    room.broadcast(position, { latest: cursorKey, unordered: true }).catch(() => undefined); // a move replaces it
  };
  const move = ({ target, clientX, clientY }: PointerEvent): void => {
    const section = (target as Element).closest("section");
    if (!section) return;
    clearTimeout(hiding);
    const { left, top, width, height } = section.getBoundingClientRect();
    send({ section: section.id, x: (clientX - left) / width, y: (clientY - top) / height });
  };
  const main = document.querySelector("main")!;
  main.onpointermove = move;
  main.onpointerdown = move;
  main.onpointerleave = ({ pointerType }) => {
    hiding = setTimeout(() => send(null), pointerType === "touch" ? touchLinger : 0);
  };
}

function newCursor(member: Member): HTMLElement {
  const cursor = tint(make("div", "cursor"), personOf(member));
  cursor.ariaHidden = "true";
  cursor.append(make("span"));
  return cursor;
}

function percent(fraction: unknown): string {
  return `${typeof fraction === "number" ? 100 * Math.min(1, Math.max(0, fraction)) : 0}%`;
}

import { useEffect, useState } from "react";

interface Props {
  disabled: boolean;
  /** Resolves with false if the line was refused. */
  send: (text: string) => Promise<boolean>;
  onTyping: (typing: boolean) => void;
}

const typingTime = 5000;

export function Composer({ disabled, send, onTyping }: Props) {
  const [draft, setDraft] = useState("");

  useEffect(() => {
    onTyping(draft !== "");
    const timer = setTimeout(() => onTyping(false), typingTime);
    return () => clearTimeout(timer);
  }, [draft, onTyping]);

  // While the node is away, `send` waits.
  async function submit(): Promise<void> {
    const text = draft.trim();
    if (!text) return;
    setDraft("");
    const stored = await send(text);
    if (!stored) setDraft((current) => current || text);
  }

  return (
    <form
      className="composer"
      onSubmit={(event) => {
        event.preventDefault();
        void submit();
      }}
    >
      <input
        aria-label="Message"
        placeholder="Write a message"
        maxLength={2000}
        autoComplete="off"
        value={draft}
        onChange={({ target }) => setDraft(target.value)}
      />
      <button type="submit" className="primary" disabled={disabled}>
        Send
      </button>
    </form>
  );
}

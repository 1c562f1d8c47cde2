const colors = ["#0b7a75", "#b3541e", "#5b4bb7", "#a3325b", "#2f6fb0", "#557a1f"];

export function Avatar({ user }: { user: string }) {
  const letters = [...user];
  const hash = letters.reduce((sum, letter) => (sum * 31 + letter.codePointAt(0)!) % 9973, 0);
  return (
    <span className="avatar" style={{ background: colors[hash % colors.length] }} aria-hidden="true">
      {letters[0]?.toUpperCase()}
    </span>
  );
}

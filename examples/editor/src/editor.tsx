import Collaboration from "@tiptap/extension-collaboration";
import CollaborationCaret from "@tiptap/extension-collaboration-caret";
import { EditorContent, useEditor } from "@tiptap/react";
import StarterKit from "@tiptap/starter-kit";
import type { HyrouteProvider } from "hyroute/yjs";
import { useEffect } from "react";
import type { Doc } from "yjs";

const colors = ["#0b7a75", "#a65708", "#6b3fa0", "#1d5fb4", "#b3265e", "#4d7212", "#8a4a3a"];

export function colorOf(user: string): string {
  return colors[[...user].reduce((hash, letter) => (hash * 31 + letter.charCodeAt(0)) % colors.length, 0)];
}

export function Editor({ provider, user, locked }: { provider: HyrouteProvider; user: string; locked: boolean }) {
  const editor = useEditor(
    {
      extensions: [
        // Collaboration has its own undo, which leaves the edits of others alone.
        StarterKit.configure({ undoRedo: false }),
        Collaboration.configure({ document: provider.doc }),
        CollaborationCaret.configure({ provider, user: { name: user, color: colorOf(user) } }),
      ],
      editorProps: { attributes: { "aria-label": "Document" } },
      autofocus: "end",
      editable: !locked,
    },
    [provider, user],
  );
  useEffect(() => editor.setEditable(!locked), [editor, locked]);
  return <EditorContent editor={editor} />;
}

/** Shows a document that has no provider. It is locked, because the user may not be allowed to write. */
export function Preview({ doc }: { doc: Doc }) {
  const editor = useEditor(
    {
      extensions: [StarterKit.configure({ undoRedo: false }), Collaboration.configure({ document: doc })],
      editorProps: { attributes: { "aria-label": "Preview" } },
      editable: false,
    },
    [doc],
  );
  return <EditorContent editor={editor} />;
}

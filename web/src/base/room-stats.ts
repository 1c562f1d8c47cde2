/** Of one membership in a room. */
export interface RoomStats {
  readonly name: string;
  readonly members: number;
  /** As `Room.fanout`. */
  readonly fanout: "direct" | "node";
  /** Why this member sends to the node (docs/troubleshooting.md). */
  readonly reason: "direct-limit" | "no-webrtc" | "read-only" | "messaging-rules" | "rate-limit" | undefined;
  /** Messages and other events that wait for the room's handlers. */
  readonly waiting: number;
}

// host/internal/layer/sliding.go has the same value.

/** How long, in ms, a socket that moves a backlog may show no progress. */
export const backlogPause = 2000;

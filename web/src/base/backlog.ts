// host/internal/layer/sliding.go and internal/pacing have the same values.

/** How long, in ms, a socket that moves a backlog may show no progress. */
export const backlogPause = 2000;

/** The rate, in bytes per ms, of the slowest link on which the guarantees hold. */
export const slowestRate = 8;

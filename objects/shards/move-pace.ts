/** How many rows a move has in flight, so that it takes a bounded share beside clients. Pure. */

export interface MovePace {
  /** The rows of a page. */
  readonly limit: number;
  readonly atOnceMax: number;
}

/** Each row waits for two syncs in sequence, so a fast move needs many rows at once. */
export const paceAlone: MovePace = { limit: 1_000, atOnceMax: 128 };

const atOnceMin = 16;
/** A small page ends within one visit, after which the move rests. */
const roundsPerPage = 4;
/** Moving a row costs about two requests, so the move takes a fifth to a third of the time. */
const rowsPerRequest = { least: 1 / 8, most: 1 / 4 };

/** `requests` and `rows` were served and moved at the pace `before`. */
export function nextPace(
  before: MovePace,
  { requests, rows }: { readonly requests: number; readonly rows: number },
): MovePace {
  if (requests === 0) return paceAlone;
  let atOnce = before === paceAlone ? atOnceMin : before.atOnceMax;
  if (rows > requests * rowsPerRequest.most) atOnce /= 2;
  else if (rows > 0 && rows < requests * rowsPerRequest.least) atOnce *= 2;
  const atOnceMax = Math.min(paceAlone.atOnceMax, Math.max(atOnceMin, atOnce));
  return { limit: atOnceMax * roundsPerPage, atOnceMax };
}

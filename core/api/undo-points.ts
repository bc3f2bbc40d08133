/** How long the state before a revert is kept, for volumes and for servers. */

export const undoPeriodS = 86_400;

/** They count against no quota, so their number bounds the space that a project's reverts hold. */
const undoPointsMax = 4;

/** Given oldest first. The oldest stays, because it has the state before a series of attempts. */
export const surplusUndoPoints = <T>(points: readonly T[]): T[] =>
  points.slice(1, 1 - undoPointsMax);

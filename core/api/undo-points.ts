/** How long the state before a revert is kept, for volumes and for servers. */

export const undoPeriodS = 86_400;

/** The format of times in responses. */
import { isoSeconds } from '#common';

export const timeOf = (us: number | string): string => isoSeconds(Number(us));

/** The part of `pages.ts` that an administrator's home page needs, to keep the first load small. */
import { words as english, type OverviewWords } from './en/pages.ts';
import { translated } from './language.ts';

export const p: OverviewWords = await translated(english, {
  de: () => import('./de/pages.ts'),
  ar: () => import('./ar/pages.ts'),
});

/** The words of all pages but the first, fetched together with any of them. */
import { words as english, type PageWords } from './en/pages.ts';
import { translated } from './language.ts';

export const p: PageWords = await translated(english, {
  de: () => import('./de/pages.ts'),
  ar: () => import('./ar/pages.ts'),
});

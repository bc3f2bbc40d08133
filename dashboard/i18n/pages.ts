/** The texts of all pages but the home page, loaded with the first of them. */
import { words as english, type PageWords } from './en/pages.ts';
import { translated } from './language.ts';

export const p: PageWords = await translated(english, {
  de: () => import('./de/pages.ts'),
  ar: () => import('./ar/pages.ts'),
});

/** The texts of all pages but the home page, loaded with the first of them. */
import type { PageWords } from './en/pages.ts';
import { words as english } from './en/resources.ts';
import { translated } from './language.ts';
import { p as overview } from './overview.ts';

export const p: PageWords = {
  ...overview,
  ...(await translated(english, {
    de: () => import('./de/resources.ts'),
    ar: () => import('./ar/resources.ts'),
  })),
};

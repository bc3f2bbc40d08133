/** Narrows a list down by name. What is typed stands in the address, so that Back, reload and links keep it. */

import { w } from '../i18n/index.ts';
import { plain } from '../i18n/plain.ts';
import { place, replace } from '../routes.ts';
import { Field } from './form.tsx';

const typed = (): string => place.value.query.get('name') ?? '';

export const matches = (name: string): boolean => plain(name).includes(plain(typed().trim()));

/** Below this, everything is in sight anyway. */
const manyThings = 8;

export function Filter({ of }: { readonly of: readonly unknown[] | undefined }) {
  if (typed() === '' && (of?.length ?? 0) < manyThings) return null;
  const narrow = (name: string) =>
    replace(`${location.pathname}${name === '' ? '' : `?${new URLSearchParams({ name })}`}`);
  return <Field label={w.filter} type="search" value={typed()} set={narrow} />;
}

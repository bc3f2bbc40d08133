/** What a role may not do is not offered. Buttons, actions and forms ask here. */

import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { may, type Need } from '../api/session.ts';

export interface Needing {
  /** By default, the ability to change what the page shows. */
  readonly needs?: Need | undefined;
}

/** What the controls of a page, or of a part of it, need unless they say otherwise. */
export const DefaultNeed = createContext<Need>('nothing');

export function useIsOffered(): (control: Needing) => boolean {
  const usual = useContext(DefaultNeed);
  return ({ needs = usual }) => may(needs);
}

/** How a thing is: a sign and a word, never a colour alone. */

import { w } from '../i18n/index.ts';
import { Icon, type IconName } from './icon.tsx';

export type StateKind = 'good' | 'working' | 'off' | 'bad';

interface StateProps {
  readonly word: string;
  /** What is not known is on its way to something. */
  readonly kind?: StateKind;
  readonly icon?: IconName;
}

export function State({ word, kind = 'working', icon = kind }: StateProps) {
  return (
    <span class={`state ${kind}`}>
      <Icon name={icon} />
      {word}
    </span>
  );
}

/** By the words of the APIs, for all kinds of things; what is not here is on its way to something. */
const kinds: Readonly<Record<string, StateKind>> = {
  ACTIVE: 'good',
  RESCUE: 'good',
  VERIFY_RESIZE: 'good',
  ERROR: 'bad',
  SHUTOFF: 'off',
  PAUSED: 'off',
  SUSPENDED: 'off',
  SHELVED: 'off',
  SHELVED_OFFLOADED: 'off',
  available: 'off',
  'in-use': 'good',
  error: 'bad',
  error_deleting: 'bad',
  error_extending: 'bad',
  error_restoring: 'bad',
  alarm: 'bad',
  'insufficient data': 'off',
  active: 'good',
  queued: 'off',
  killed: 'bad',
  succeeded: 'good',
  failed: 'bad',
  cancelled: 'off',
  ok: 'good',
  full: 'bad',
  'read-only': 'bad',
  up: 'good',
  down: 'bad',
  awaited: 'off',
};

interface KnownProps {
  readonly of: string;
  readonly words: Readonly<Record<string, string>>;
}

/** Undefined for what is on its way to something. */
export const kindOf = (state: string): StateKind | undefined => kinds[state];

/** What an API calls it, in the words of whoever reads. */
export const KnownState = ({ of, words }: KnownProps) => (
  <State word={words[of] ?? of} kind={kinds[of] ?? 'working'} />
);

export const EnabledState = ({ isEnabled }: { readonly isEnabled: boolean }) => (
  <State word={isEnabled ? w.enabled : w.disabled} kind={isEnabled ? 'good' : 'off'} />
);

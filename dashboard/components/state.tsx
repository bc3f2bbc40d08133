/** Status badges. Each has an icon and a word, never colour alone. */

import { w } from '../i18n/index.ts';
import { Icon, type IconName } from './icon.tsx';

export type StateKind = 'good' | 'working' | 'off' | 'bad';

interface StateProps {
  readonly word: string;
  /** Defaults to a transitional status. */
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

/** API statuses of all resource types. Any other status is transitional. */
const kinds: Readonly<Record<string, StateKind>> = {
  ACTIVE: 'good',
  RESCUE: 'good',
  VERIFY_RESIZE: 'good',
  ERROR: 'bad',
  SHUTOFF: 'off',
  PAUSED: 'off',
  SUSPENDED: 'off',
  SOFT_DELETED: 'off',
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
  offline: 'bad',
  slow: 'bad',
  hung: 'bad',
  failing: 'bad',
  inactive: 'off',
  enabled: 'good',
  disabled: 'off',
  'failed-over': 'good',
  'failover-error': 'bad',
  maintenance: 'off',
  COMPLETED: 'good',
  FAILED: 'bad',
  REPLICA: 'off',
};

interface KnownProps {
  readonly of: string;
  readonly words: Readonly<Record<string, string>>;
}

/** Undefined for a transitional status. */
export const kindOf = (state: string): StateKind | undefined => kinds[state];

export const KnownState = ({ of, words }: KnownProps) => (
  <State word={words[of] ?? of} kind={kinds[of] ?? 'working'} />
);

export const EnabledState = ({ isEnabled }: { readonly isEnabled: boolean }) => (
  <State word={isEnabled ? w.enabled : w.disabled} kind={isEnabled ? 'good' : 'off'} />
);

export const StateWithReason = ({
  reason,
  ...state
}: StateProps & { readonly reason: string | null | undefined }) => (
  <>
    <State {...state} />
    {reason && <p class="muted">{reason}</p>}
  </>
);

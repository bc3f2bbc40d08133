/** How a thing is: a sign and a word, never a colour alone. */

const signs = { good: '●', working: '◐', off: '○', bad: '▲' } as const;
export type StateKind = keyof typeof signs;

interface StateProps {
  readonly word: string;
  /** What is not known is on its way to something. */
  readonly kind?: StateKind;
}

export function State({ word, kind = 'working' }: StateProps) {
  return (
    <span class={`state ${kind}`}>
      <span aria-hidden="true">{signs[kind]}</span> {word}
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

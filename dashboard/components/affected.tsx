/** What a confirmed action affects: the kind, the count and the first names. */

import { inlineName, integer, w } from '../i18n/index.ts';

interface AffectedProps {
  readonly label: string;
  readonly names: readonly string[];
  /** If there are more than `names`. */
  readonly count?: number;
}

const shownMax = 10;

export function Affected({ label, names, count = names.length }: AffectedProps) {
  if (count === 0) return null;
  const shown = names.slice(0, shownMax).map(inlineName);
  const rest = count > shown.length ? [w.home.more(count - shown.length)] : [];
  return (
    <p>
      <strong>
        {label} ({integer(count)}):
      </strong>{' '}
      {[...shown, ...rest].join(', ')}
    </p>
  );
}

/** Long lists show their beginning; the filter finds the rest. */
import { p } from '../i18n/pages.ts';

export const shownMax = 200;

export const More = ({
  of,
  max = shownMax,
}: {
  readonly of: readonly unknown[];
  readonly max?: number;
}) => (of.length > max ? <p>{p.servers.first(max)}</p> : null);

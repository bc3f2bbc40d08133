/** Usage records. */
import { call } from '../http.ts';
import type { Period, Span } from './spans.ts';

const pagesMax = 20;

export interface Spans {
  readonly id: 'spans';
  readonly all: readonly Span[];
  readonly isCut: boolean;
}

export async function spansIn({ start, end }: Period, everywhere: boolean): Promise<Spans> {
  const all: Span[] = [];
  let marker: string | null = null;
  for (let page = 0; page < pagesMax; page++) {
    const query = new URLSearchParams({
      start: start.toISOString(),
      end: end.toISOString(),
      ...(everywhere ? { all_projects: '1' } : {}),
      ...(marker === null ? {} : { marker }),
    });
    const answer: { usage: readonly Span[]; marker: string | null } = await call(
      `/api/control/v1/usage?${query}`,
    );
    all.push(...answer.usage);
    marker = answer.marker;
    if (marker === null) break;
  }
  return { id: 'spans', all, isCut: marker !== null };
}

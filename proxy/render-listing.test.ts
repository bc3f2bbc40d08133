import { expect, test } from 'vitest';
import { giveBack, systemClock } from '#common';
import { renderListing } from './render-listing.ts';

test.each([0, 1, 65, 3_000])(
  '%i entries of any length are rendered completely and in order',
  async (count) => {
    for (const name of ['a', '€😀'.repeat(300)]) {
      const entries = Array.from({ length: count }, (_, at) => `${name}${at}`);
      const frame = { open: '[', separator: ',', close: ']' };
      const body = await renderListing(systemClock, entries, JSON.stringify, frame);
      expect(body.equals(Buffer.from(JSON.stringify(entries)))).toBe(true);
      giveBack(body);
    }
  },
);
